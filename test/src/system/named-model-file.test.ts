import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { afterAll, expect, test } from 'vitest';
import { listTensors } from '../../../loop/client/loop-tensors.ts';
import { loadWeights, saveWeights } from '../../../loop/client/model-file.ts';
import { onProgress } from '../../../src/support/progress.ts';
import { openNamedModelFile } from '../../../src/system/named-model-file.ts';
import { failureOf } from '../../support/failures.ts';

const folder = await mkdtemp(join(tmpdir(), 'named-model-file-'));
afterAll(() => rm(folder, { recursive: true }));

const weights = (seed: number) => ({
  dense: Float32Array.from({ length: 600 }, (_, i) => Math.sin(seed + i)),
  empty: new Float32Array(0),
  pruned: Float32Array.from({ length: 900 }, (_, i) => (i % 2) * Math.cos(seed + i)),
  zero: new Float32Array(50).fill(seed - 1),
});

async function saved(name: string, seed: number): Promise<string> {
  const path = join(folder, name);
  await saveWeights(path, listTensors({ tensors: weights(seed) }), { fingerprint: '', grids: {} });
  return path;
}

const bytes = await readFile(await saved('model.mur', 1));

function withChecksum(...parts: Uint8Array[]): Buffer {
  const content = Buffer.concat([...parts, Buffer.alloc(4)]);
  content.writeUInt32BE(crc32(content.subarray(0, -4)), content.length - 4);
  return content;
}

test('saving and loading restore every tensor, and count their progress to the end', async () => {
  const left = new Map<string, number>();
  using _ = onProgress(({ activity, done, total }) => left.set(activity, total! - done));
  const tensors = weights(2);
  await loadWeights({ tensors }, await saved('progress.mur', 1));
  expect(tensors).toEqual(weights(1));
  expect(Object.fromEntries(left)).toMatchObject({
    'saving the model': 0,
    'checking the model': 0,
    'loading the model': 0,
  });
});

test('an open file is not affected by a later save to its path', async () => {
  using file = await openNamedModelFile(await saved('replaced.mur', 1));
  await saved('replaced.mur', 2);
  const [first] = await file.check();
  const values = new Float32Array(600);
  await first!.readInto(new Uint8Array(values.buffer));
  expect(values).toEqual(weights(1).dense);
});

test.each<[string, Uint8Array | string, RegExp]>([
  ['a missing file', join(folder, 'absent.mur'), /ENOENT\); pass the path of a readable/],
  ['a folder', folder, /; pass /],
  ['a file of another kind', Buffer.from('PK'), /not a .mur file; pass a .mur file that swarm.save has written$/],
  ['a built-in model', 'test/released/mur-scales/0.mur', /built-in trainer.*; use murmur predict or loadModel/],
  ['a later version', bytes.with(3, 5), /is 5, .*; upgrade Murmuration/],
  ['an empty file', new Uint8Array(0), /truncated after 0 bytes; copy the file again/],
  ['a damaged file', bytes.with(-10, bytes.at(-10)! ^ 1), /checksum.*; copy the file again/],
  ['a short last block', withChecksum(bytes.subarray(0, -5)), /is truncated.*; upgrade Murmuration/],
  ['data after the last block', withChecksum(bytes), /unexpected data.*; upgrade Murmuration/],
])('%s is refused with a hint that fits, and the weights stay as they are', async (name, content, message) => {
  const path = typeof content === 'string' ? content : join(folder, name);
  if (typeof content !== 'string') await writeFile(path, content);
  const tensors = weights(2);
  expect((await failureOf(loadWeights({ tensors }, path), 'FILE_INVALID')).message).toMatch(message);
  expect(tensors).toEqual(weights(2));
});
