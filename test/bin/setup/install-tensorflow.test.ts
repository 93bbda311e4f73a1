import { mkdir, mkdtemp, readdir, rm, utimes } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { installTensorFlow } from '../../../bin/setup/install-tensorflow.ts';
import { wheelsOf } from '../../../bin/setup/wheels.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import type { NativeBackend } from '../../../trainer/compute/tensorflow/native-builds.ts';
import { failureOf } from '../../support/failures.ts';

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'murmur-setup-'));
});
afterEach(() => rm(root, { recursive: true }));

async function problemOf(given: { backend?: NativeBackend; platform?: string; compiler?: string }) {
  const { backend = 'tensorflow', platform = 'linux-x64', compiler = 'true' } = given;
  const components = {
    clock: systemClock,
    env: { CXX: compiler },
    platform,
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

  it('asks for pip, or for a copy of the wheel', async () => {
    vi.stubEnv('PATH', root);
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(await problemOf({ compiler: process.execPath })).toMatch(
      /pip is not on the path; .*python3-pip.*copy tensorflow_cpu-.*whl into .*downloads$/,
    );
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
    for (const { name, bytes, sha256 } of wheels) {
      expect(sha256).toMatch(/^[0-9a-f]{64}$/);
      expect(name).toMatch(/^\w+-[\d.]+-(cp|py)\d+-\w+-[\w.]+(x86_64|aarch64)\.whl$/);
      expect(bytes).toBeGreaterThan(500_000);
    }
  });
});
