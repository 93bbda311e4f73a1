/** @module-tag slow */
import { once } from 'node:events';
import { mkdir, symlink } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { gzipSync } from 'node:zlib';
import { beforeAll, describe, expect, test } from 'vitest';
import { explain } from '../../bin/exit-status.ts';
import { scenarioOf } from '../../trainer/run/scenario-of.ts';
import { until } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { testManifest } from '../support/manifest.ts';
import { murmurInProcess } from './in-process.ts';
import type { Ended } from './murmur.ts';

const workplace = new Workplace();
const listen = ['--listen', '/ip4/127.0.0.1/tcp/0'];

/** Expects exit status 2, and one line that names the field and the fix. */
function expectRefused({ status, stderr }: Ended, message: RegExp): void {
  expect(stderr).toMatch(/^murmur: [^\n]+; [^\n]+\n$/);
  expect(stderr).toMatch(message);
  expect(status).toBe(2);
}

/** Expects the built command to refuse, and to leave no process running. */
async function expectRefusal(args: readonly string[], message: RegExp): Promise<void> {
  const murmur = workplace.start(...args);
  expectRefused(await murmur.ended, message);
  // The child process that would have run a peer exits shortly after its parent.
  await until(() => !murmur.groupRuns());
}

const CORRUPT = /train-images-idx3-ubyte.gz: [^;]+; /;
const deep = '['.repeat(100) + ']'.repeat(100);

/** Returns an IDX header for `count` images of 28 x 28, followed by `pixels` bytes. */
function images(count: number, pixels: number): Buffer {
  const bytes = Buffer.alloc(16 + pixels);
  for (const [at, value] of [0x803, count, 28, 28].entries()) bytes.writeUInt32BE(value, 4 * at);
  return bytes;
}

function labels(count: number): Buffer {
  const bytes = Buffer.alloc(8 + count);
  for (const [at, value] of [0x801, count].entries()) bytes.writeUInt32BE(value, 4 * at);
  return bytes;
}

beforeAll(async () => {
  const packed = gzipSync(images(10, 7840));
  const folders: Record<string, Uint8Array> = {
    'cut-short': packed.subarray(0, packed.length - 12),
    garbled: Buffer.from(packed).fill(7, 12, 20),
    'too-few-pixels': gzipSync(images(10, 7000)),
    'not-idx': gzipSync('what is this?'),
  };
  for (const [folder, content] of Object.entries(folders)) {
    await mkdir(workplace.path(folder));
    await workplace.write(`${folder}/train-images-idx3-ubyte.gz`, content);
    await workplace.write(`${folder}/t10k-images-idx3-ubyte`, images(10, 7840));
    await workplace.write(`${folder}/train-labels-idx1-ubyte`, labels(10));
    await workplace.write(`${folder}/t10k-labels-idx1-ubyte`, labels(10));
  }
  await mkdir(workplace.path('empty'));
  await symlink(workplace.path('loop.json'), workplace.path('loop.json'));
  await workplace.write('deep.json', '['.repeat(1_000_000) + ']'.repeat(1_000_000));
  await workplace.write(
    'deep-model.json',
    JSON.stringify(testManifest()).replace('"layers":', `"x":${deep},"layers":`),
  );
  await workplace.write(
    'infinite.json',
    JSON.stringify(testManifest()).replace('"learningRate":0.1', '"learningRate":1e999'),
  );
  await workplace.write('circle.mjs', `const a = { name: 'a', model: 'mlp-100' }; a.seed = a; export default a;`);
  await workplace.write('version.json', JSON.stringify({ ...testManifest(), murmuration: 1, other: 1 }));
});

describe('murmur run refuses', () => {
  test.each<[string, string[], RegExp]>([
    ['a scenario that contains itself', ['circle.mjs'], /seed: expected an integer.*got object; set it/],
    ['a folder for a scenario', ['empty'], /is neither a scenario nor the folder of a run/],
    ['a data file that is cut short', ['mnist-skewed', '--set', 'data.path=cut-short'], CORRUPT],
  ])('%s', (_, args, message) => expectRefusal(['run', ...args], message));
});

test.each([
  ['a huge integer', { seed: 7n ** 9999n }, /seed: expected an integer.*got bigint; set it/],
  ['NaN', { peers: Number.NaN }, /peers: expected an integer.*got null; set it/],
])('a scenario with %s is refused', async (_, fault, message) => {
  const refusal = await scenarioOf({ name: 'a', model: 'mlp-100', ...fault } as never, {}).catch(explain);
  expect(refusal).toEqual({ status: 2, line: expect.stringMatching(message) });
});

test.each(['garbled', 'too-few-pixels', 'not-idx'])('murmur plan refuses data files that are %s', async (folder) => {
  const args = ['plan', 'mnist-skewed', '--set', `data.path=${folder}`];
  expectRefused(await murmurInProcess(args, workplace.folder), CORRUPT);
});

describe('murmur peer refuses', () => {
  test.each<[string, RegExp]>([
    ['deep.json', /--run: deep.json is nested deeper than 32 levels; pass the manifest.json/],
    ['deep-model.json', /--run: deep-model.json is nested deeper than 32 levels; pass the manifest.json/],
    [
      'infinite.json',
      /training.learningRate: expected a number .*got null; correct training.learningRate in infinite.json/,
    ],
    ['loop.json', /--run: cannot read loop.json \(ELOOP\); pass the manifest.json/],
    [
      'version.json',
      /--run: version.json has format version 1, but this murmur reads versions 2, 3, 4; run murmur plan again/,
    ],
  ])('the manifest %s', async (file, message) => {
    expectRefused(await murmurInProcess(['peer', '--run', file, ...listen], workplace.folder), message);
  });

  test('a port in use', async () => {
    const file = await workplace.write('manifest.json', JSON.stringify(testManifest()));
    const server = createServer().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const address = `/ip4/127.0.0.1/tcp/${port}`;
    try {
      await expectRefusal(['peer', '--run', file, '--listen', address], new RegExp(`--listen ${address}: .*in use`));
    } finally {
      server.close();
    }
  });

  test('to join a run with a different manifest, and that run continues with a warning', async () => {
    const long = { peers: 1, target: { value: 1 }, limits: { samples: 1e9 } };
    const file = await workplace.write('theirs.json', JSON.stringify(testManifest(long)));
    const other = testManifest({ ...long, training: { learningRate: 0.2 } });
    const otherFile = await workplace.write('other.json', JSON.stringify(other));
    const running = workplace.start('peer', '--json', '--run', file, ...listen);
    const { addresses } = await running.told('listening');
    await running.told('started');

    const join = ['--join', addresses[0]!];
    const warnings = () => running.events().flatMap((event) => (event.type === 'warning' ? event.code : []));
    // In about half of the attempts, the joining peer exits before the running one can detect the mismatch.
    for (let attempt = 0; attempt < 20 && !warnings().includes('MANIFEST_MISMATCH'); attempt++) {
      await expectRefusal(
        ['peer', '--run', otherFile, ...listen, ...join],
        /manifest: .*differs in training; start all peers with the same manifest/,
      );
    }
    expect(warnings()).toContain('MANIFEST_MISMATCH');
    const rounds = () => running.events().flatMap((event) => (event.type === 'progress' ? event.progress.round : []));
    const before = rounds().at(-1)!;
    await expect.poll(() => rounds().at(-1), { timeout: 20_000 }).toBeGreaterThan(before);
    running.kill('SIGTERM');
    expect((await running.ended).status).toBe(3);
  });
});
