import { productOf } from '../../../compression/named/geometry.ts';
import { largestInteger } from '../../../compression/quantizers/group-wise.ts';
import { tensorCoder } from '../../../compression/tensor-coders/tensor-coders.ts';
import { countNonzero } from '../../../entropy-coding/entropy.ts';
import type { FileCursor } from '../file-cursor.ts';
import { invalidContainer, maxPayloadBytes, readLength } from '../format.ts';
import { codeOfInteger, type Encoding, encodings, outputsLast, transpose } from './blocks.ts';
import { type FloatType, isFloatType, toFloats, type Words, wordsOf } from './floats.ts';
import { type BlockShape, ELEMENT_BYTES } from './header.ts';
import { dequantize, type ScaledIntegers } from './integers.ts';

/** A block that is known to be sound. Its codes are decoded, but its values are still in the file. */
export interface CheckedBlock {
  readonly shape: BlockShape;
  readonly encoding: Encoding;
  /** For all but raw blocks: one code per entry, which is 0 for a zero, in a matrix with one column per output. */
  readonly coded?: { readonly codes: Uint8Array; readonly levels: number; readonly coder: string };
  /** What follows the codes: elements, or the scales of integers. */
  readonly values: FileCursor;
}

/** Moves the cursor past the block. Throws MESSAGE_INVALID. */
export async function checkBlock(file: FileCursor, shape: BlockShape): Promise<CheckedBlock> {
  const { dtype, grid } = shape;
  const [size, width] = [productOf(shape.shape), ELEMENT_BYTES[dtype]];
  const encoding = encodings[file.byte()];
  if (encoding === 'raw') return { shape, encoding, values: file.skip(width * size) };
  if (encoding === undefined) throw invalidContainer('block', 'uses an encoding unknown to this version');
  if (!isFloatType(dtype)) throw invalidContainer('block', 'has an encoding that does not fit its type');
  const coder = tensorCoder(file.byte());
  const levels = file.byte();
  const payload = file.take(await readLength(file, 'codes', maxPayloadBytes({ size })));
  const codes = coder.decode(payload, { shape: outputsLast(shape), levels });
  const block = { shape, encoding, coded: { codes, levels, coder: coder.name } };
  if (encoding === 'codebook') return { ...block, values: file.skip(width * levels) };
  if (encoding === 'sparse') return { ...block, values: file.skip(width * countNonzero(codes)) };
  if (grid === undefined || levels !== 2 * largestInteger(grid.bits)) {
    throw invalidContainer('block', 'has integers that do not match its grid');
  }
  return { ...block, values: file.skip((2 * size) / grid.groupSize) };
}

/** Writes the elements, as they are in memory, to `into`. Returns the integers of a block that is on a grid. */
export function restoreBlock(block: CheckedBlock, into: Uint8Array): ScaledIntegers | undefined {
  const { shape, encoding, coded } = block;
  const file = block.values.clone();
  if (coded === undefined) return void file.fill(into);
  if (coded.levels === 0) return void into.fill(0);
  const codes = shape.outputAxis === 'last' ? coded.codes : transpose(coded.codes, shape.shape[0]);
  const values = file.take(file.remaining);
  if (encoding === 'integer') {
    const quantized = { integers: integersOf(codes, coded.levels / 2), scales: toFloats(values, 'BF16') };
    into.set(dequantize(quantized, shape));
    return quantized;
  }
  const dtype = shape.dtype as FloatType;
  (encoding === 'codebook' ? lookUp : scatter)(codes, wordsOf(values, dtype), wordsOf(into, dtype));
  return undefined;
}

function integersOf(codes: Uint8Array, limit: number): Int8Array {
  const table = new Int8Array(2 * limit + 1);
  for (let integer = -limit; integer <= limit; integer++) table[codeOfInteger(integer, limit)] = integer;
  const integers = new Int8Array(codes.length);
  for (let i = 0; i < codes.length; i++) integers[i] = table[codes[i]!]!;
  return integers;
}

function lookUp(codes: Uint8Array, codebook: Words, into: Words): void {
  const table = Int32Array.of(0, ...codebook);
  for (let i = 0; i < codes.length; i++) into[i] = table[codes[i]!]!;
}

function scatter(mask: Uint8Array, values: Words, into: Words): void {
  let at = 0;
  // The loop has no branch, because the positions of zeros cannot be predicted.
  for (let next = 0; next < values.length; at++) {
    const kept = -mask[at]! >> 31;
    into[at] = values[next]! & kept;
    next -= kept;
  }
  into.fill(0, at);
}
