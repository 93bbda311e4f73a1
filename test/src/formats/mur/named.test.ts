import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { fanInOf, productOf } from '../../../../src/compression/named/geometry.ts';
import { type CompressionOptions, planCompression } from '../../../../src/compression/named/plan.ts';
import { ReplicaCompressor } from '../../../../src/compression/named/replica-compressor.ts';
import { FileCursor } from '../../../../src/formats/mur/file-cursor.ts';
import { type FloatType, fromFloats } from '../../../../src/formats/mur/named/floats.ts';
import type { NamedTensor } from '../../../../src/formats/mur/named/header.ts';
import { encodeNamedFile, readBlocks, readNamedHeader } from '../../../../src/formats/mur/named/named-file.ts';
import { concatenate } from '../../../../src/sum/tensor-layout.ts';
import { isFailure } from '../../../../src/support/errors.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { runAtOnce } from '../../../../src/support/sliced-task.ts';
import { sourceOf } from '../../../support/weight-source.ts';

const cursorOf = (bytes: Uint8Array) =>
  new FileCursor((into, position) => into.set(bytes.subarray(position, position + into.length)), 0, bytes.length);
const precisions = { F32: 'float32', F16: 'float16', BF16: 'bfloat16' };

async function encode(tensor: NamedTensor, bytes: Uint8Array): Promise<Buffer> {
  const pieces = [];
  const elements = cursorOf(bytes);
  for await (const piece of encodeNamedFile({ fingerprint: '', tensors: [tensor] }, (into) => elements.fill(into))) {
    pieces.push(Buffer.from(piece));
  }
  return Buffer.concat(pieces);
}

async function decode(file: Uint8Array) {
  const cursor = cursorOf(file.subarray(4, -4));
  const blocks = [];
  for await (const block of readBlocks(cursor, await readNamedHeader(cursor))) blocks.push(block);
  return { bytes: Buffer.concat(blocks.map(({ bytes }) => bytes)), encodings: blocks.map(({ encoding }) => encoding) };
}

/** Compresses random weights in chunks that ignore all groups, as the partitions of a sync do. */
function compressed(shape: number[], outputAxis: 'first' | 'last', dtype: FloatType, options: CompressionOptions) {
  const random = seededRandom(1);
  const weights = Float32Array.from({ length: productOf(shape) }, () => (random.below(2 ** 20) - 2 ** 19) / 2 ** 22);
  const layout = concatenate([{ name: 'w', shape, outputAxis, precision: precisions[dtype] }]);
  const plan = planCompression(layout, options)!;
  const compressor = new ReplicaCompressor(layout, plan, sourceOf(weights));
  runAtOnce(compressor.refresh(1));
  for (let at = 0; at < weights.length; at += 997) compressor.compress(weights.subarray(at, at + 997), at);
  const { groupSize } = plan.tensors[0]!;
  const grid = groupSize === null ? undefined : { bits: options.bits!, groupSize };
  return { weights, bytes: fromFloats(weights, dtype), tensor: { name: 'w', dtype, shape, outputAxis, grid } };
}

const forms = [
  [{ bits: 4 }, 'integer'],
  [{ bits: 8, groupSize: 8, sparsity: '2:4' }, 'integer'],
  [{ bits: 3, sparsity: 0.9 }, 'codebook'],
  [{ sparsity: 0.5 }, 'sparse'],
] as const;

test.each(forms)('weights with %j come back bit for bit from the %s encoding', async (options, encoding) => {
  for (const dtype of ['F32', 'F16', 'BF16'] as const) {
    for (const [shape, axis] of [[[24, 16, 3, 3], 'first'] as const, [[3, 3, 16, 24], 'last'] as const]) {
      const { bytes, tensor } = compressed([...shape], axis, dtype, options);
      const decoded = await decode(await encode(tensor, bytes));
      // Half of these weights have fewer than 256 distinct values in bfloat16.
      expect(decoded.encodings).toEqual([encoding === 'sparse' && dtype === 'BF16' ? 'codebook' : encoding]);
      expect(decoded.bytes.equals(bytes)).toBe(true);
    }
  }
});

test.each(['first', 'last'] as const)('a large 2:4 matrix with its outputs %s spans blocks', async (outputAxis) => {
  const shape = [1280, 1024];
  const { weights, bytes, tensor } = compressed(shape, outputAxis, 'F32', { bits: 4, sparsity: '2:4' });
  const at = (output: number, input: number) =>
    weights[outputAxis === 'first' ? 1024 * output + input : 1024 * input + output];
  for (let input = 0; input < fanInOf(tensor); input += 4) {
    expect([0, 1, 2, 3].filter((k) => at(1000, input + k) !== 0).length).toBeLessThanOrEqual(2);
  }
  const decoded = await decode(await encode(tensor, bytes));
  expect(decoded.encodings).toEqual(['integer', 'integer']);
  expect(decoded.bytes.equals(bytes)).toBe(true);
});

test.each([
  ['no zero', () => false, 'raw'],
  ['one zero', (at: number) => at === 0, 'raw'],
  ['5% zeros', (at: number) => at % 20 === 0, 'raw'],
  ['every tenth column pruned', (at: number) => (at % 200) % 10 === 0, 'sparse'],
  ['its last tenth pruned', (at: number) => at >= 18_000, 'sparse'],
  ['only zeros', () => true, 'codebook'],
])('a matrix with %s is masked only if that pays', async (_, isZero, encoding) => {
  const random = seededRandom('zeros');
  const weights = Float32Array.from({ length: 20_000 }, (_, at) => (isZero(at) ? 0 : random.normal()));
  for (const dtype of ['F32', 'BF16'] as const) {
    const bytes = fromFloats(weights, dtype);
    const decoded = await decode(await encode({ name: 'w', dtype, shape: [100, 200] }, bytes));
    expect(decoded.encodings).toEqual([encoding]);
    expect(decoded.bytes.equals(bytes)).toBe(true);
  }
});

test('any bits survive, even if they are not on the grid that the header names', async () => {
  const words = fc.array(fc.oneof(fc.constantFrom(0, 2 ** 31, 0x7fc00001), fc.nat(2 ** 32 - 1)), {
    minLength: 32,
    maxLength: 32,
  });
  await fc.assert(
    fc.property(words, async (values) => {
      const bytes = new Uint8Array(Uint32Array.from(values).buffer);
      const tensor = { name: 'w', dtype: 'F32' as const, shape: [4, 8], grid: { bits: 4, groupSize: 4 } };
      expect((await decode(await encode(tensor, bytes))).bytes.equals(bytes)).toBe(true);
    }),
  );
});

test.each(forms)('a corrupted file with %j decodes or is rejected', async (options) => {
  const { bytes, tensor } = compressed([32, 32], 'first', 'F32', options);
  const file = await encode(tensor, bytes);
  await fc.assert(
    fc.property(fc.nat(file.length - 1), fc.nat(255), async (position, byte) => {
      const outcome = await decode(Buffer.from(file).fill(byte, position, position + 1)).catch((error) => error);
      expect(isFailure(outcome, 'MESSAGE_INVALID') || outcome.bytes.length === bytes.length).toBe(true);
    }),
  );
});
