/** @module-tag python */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { downloadWheel, type Wheel } from '../../../bin/setup/wheels.ts';
import { failureOf } from '../../support/failures.ts';
import { httpServers } from '../../support/http-server.ts';

/** Its Python and its platform are not those of the machine. */
const name = 'some_library-1.2-cp311-cp311-manylinux_2_17_s390x.manylinux2014_s390x.whl';
const serve = httpServers();
let root: string;
let wheel: Wheel;
let downloads: number;

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'murmur-wheels-'));
  const info = join(root, 'some_library-1.2.dist-info');
  await mkdir(info);
  await writeFile(
    join(info, 'METADATA'),
    'Metadata-Version: 2.1\nName: some-library\nVersion: 1.2\nRequires-Dist: other\n',
  );
  await writeFile(join(info, 'WHEEL'), 'Wheel-Version: 1.0\n');
  execFileSync('python3', ['-m', 'zipfile', '--create', join(root, name), info]);
  const content = await readFile(join(root, name));
  wheel = { name, bytes: content.length, sha256: hash('sha256', content) };
  downloads = 0;
  const index = await serve(({ url }, response) => {
    if (url!.endsWith('/')) return response.setHeader('content-type', 'text/html').end(`<a href="${name}">${name}</a>`);
    downloads++;
    response.end(content);
  });
  vi.stubEnv('PIP_CONFIG_FILE', '/dev/null');
  vi.stubEnv('PIP_INDEX_URL', index);
  vi.stubEnv('no_proxy', '127.0.0.1');
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(root, { recursive: true });
});

const download = (wanted: Wheel) =>
  downloadWheel({ print: () => {}, signal: new AbortController().signal }, wanted, join(root, 'downloads'));

test('a wheel is downloaded without its dependencies, and again only if it is damaged', async () => {
  const file = join(root, 'downloads', name);
  await download(wheel);
  await download(wheel);
  expect(downloads).toBe(1);
  await writeFile(file, 'damaged');
  await download(wheel);
  expect([downloads, hash('sha256', await readFile(file))]).toEqual([2, wheel.sha256]);
});

test('a wheel with another checksum is refused', async () => {
  const { failure } = await failureOf(download({ ...wheel, sha256: '0'.repeat(64) }), 'DATA_CORRUPT');
  expect(failure).toMatchObject({ field: 'sha256', hint: expect.stringContaining('PIP_INDEX_URL') });
});
