import { mkdir, mkdtemp, readdir, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { installTensorFlow } from '../../../bin/setup/install-tensorflow.ts';
import { wheelsOf } from '../../../bin/setup/wheels.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import type { NativeBackend } from '../../../trainer/compute/tensorflow/native-builds.ts';
import { failureOf } from '../../support/failures.ts';
import { httpServers } from '../../support/http-server.ts';

let root: string;
const serve = httpServers();
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'murmur-setup-'));
});
afterEach(() => rm(root, { recursive: true }));

async function problemOf(given: { backend?: NativeBackend; platform?: string; compiler?: string; index?: string }) {
  const { backend = 'tensorflow', platform = 'linux-x64', compiler = 'true', index = 'http://127.0.0.1:1/' } = given;
  const components = {
    fetch,
    clock: systemClock,
    env: { CXX: compiler },
    platform,
    indexUrl: async () => new URL(index),
    onProgress: () => {},
    print: () => {},
    signal: new AbortController().signal,
  };
  return (await failureOf(installTensorFlow(components, backend, root), 'BACKEND_UNAVAILABLE')).message;
}

// That it does install is tried by .ci/run, which has the network for it.
describe('murmur setup tensorflow', () => {
  it('says where it cannot', async () => {
    expect(await problemOf({ platform: 'darwin-arm64' })).toMatch(
      /only on linux-x64 and linux-arm64; use --backend wasm/,
    );
    expect(await problemOf({ backend: 'tensorflow-gpu', platform: 'linux-arm64' })).toMatch(/only on linux-x64; use/);
  });

  it('asks for a compiler before it downloads', async () => {
    expect(await problemOf({ compiler: 'no-such-compiler' })).toMatch(/not on the path; .*apt-get install g\+\+/);
    expect(await readdir(root)).toEqual([]);
  });

  it('reports the output of a failing compiler', async () => {
    expect(await problemOf({ compiler: 'false' })).toMatch(/^backend tensorflow: false failed: .*; fix this error/);
  });

  it('removes the draft of a killed setup, but not that of a running one', async () => {
    for (const [name, age] of [
      ['.draft-old', 2 * 86_400],
      ['.draft-new', 60],
      ['cpu', 2 * 86_400],
    ] as const) {
      await mkdir(join(root, name));
      const time = Date.now() / 1000 - age;
      await utimes(join(root, name), time, time);
    }
    await problemOf({ compiler: 'false' });
    expect((await readdir(root)).sort()).toEqual(['.draft-new', 'cpu']);
  });

  it('names the file that an index lacks, and how to use another index', async () => {
    const index = await serve((_, response) => response.end('<html></html>'));
    expect(await problemOf({ index })).toMatch(/does not list tensorflow_cpu-.*whl; .*PIP_INDEX_URL/);
  });

  it('keeps the partial file of an interrupted download', async () => {
    const [wheel] = wheelsOf('tensorflow', 'linux-x64');
    const index = await serve((request, response) => {
      if (request.url!.endsWith('/')) return response.end(`<a href="${wheel!.name}">x</a>`);
      response.writeHead(200, { 'content-length': wheel!.bytes });
      response.write(Buffer.alloc(1000), () => response.destroy());
    });
    expect(await problemOf({ index })).toMatch(/was interrupted.*; run the command again to resume$/);
    expect(await readdir(join(root, 'downloads'))).toEqual([wheel!.name]);
  });
});

describe('wheels', () => {
  it('are named with their sizes and unique checksums', () => {
    const wheels = [
      ...wheelsOf('tensorflow', 'linux-x64'),
      ...wheelsOf('tensorflow', 'linux-arm64'),
      ...wheelsOf('tensorflow-gpu', 'linux-x64'),
    ];
    expect(new Set(wheels.map(({ sha256 }) => sha256)).size).toBe(wheels.length);
    for (const { project, name, bytes, sha256 } of wheels) {
      expect(sha256).toMatch(/^[0-9a-f]{64}$/);
      expect(name.replaceAll('_', '-')).toMatch(new RegExp(`^${project}-[0-9.]+-[^/]+(x86-64|aarch64).whl$`));
      expect(bytes).toBeGreaterThan(500_000);
    }
  });
});
