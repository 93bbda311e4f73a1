import { MAX_LEVELS } from '../../../compression/coded-tensor.ts';
import { productOf } from '../../../compression/named/geometry.ts';
import { largestInteger } from '../../../compression/quantizers/group-wise.ts';
import type { TensorCoder } from '../../../compression/tensor-coders/tensor-coder.ts';
import { shortestCode, tensorCoder } from '../../../compression/tensor-coders/tensor-coders.ts';
import { asBytes, leb128 } from '../../../support/bytes.ts';
import type { ByteStream } from '../byte-stream.ts';
import { invalidContainer, maxPayloadBytes } from '../format.ts';
import { type FloatType, fromFloats, isFloatType, toFloats, wordsOf } from './floats.ts';
import { type BlockShape, ELEMENT_BYTES } from './header.ts';
import { dequantize, recoverIntegers, type ScaledIntegers } from './integers.ts';

/** A block's first byte is the index of its encoding. */
const encodings = ['raw', 'integer', 'codebook', 'sparse'] as const;
export type Encoding = (typeof encodings)[number];

export interface Block {
  readonly encoding: Encoding;
  /** The elements, as they are in memory. */
  readonly bytes: Uint8Array;
  readonly quantized?: ScaledIntegers;
  /** For all but raw blocks: one code per entry, which is 0 for a zero. */
  readonly coded?: { readonly codes: Uint8Array; readonly levels: number; readonly coder: string };
}

/** Encodes a block without loss. An edit that has moved it off its grid only makes it larger. */
export function encodeBlock(bytes: Uint8Array, block: BlockShape, coders: readonly TensorCoder[]): Uint8Array {
  const joined = (encoding: Encoding, ...parts: Uint8Array[]) =>
    Buffer.concat([Uint8Array.of(encodings.indexOf(encoding)), ...parts]);
  const { dtype, grid } = block;
  if (!isFloatType(dtype)) return joined('raw', bytes);
  const coded = (codes: Uint8Array, levels: number) => encodeCodes(codes, levels, block, coders);
  const quantized = grid && recoverIntegers(bytes, block);
  if (quantized) {
    const limit = largestInteger(grid.bits);
    const codes = new Uint8Array(quantized.integers.length);
    for (let i = 0; i < codes.length; i++) codes[i] = codeOfInteger(quantized.integers[i]!, limit);
    return joined('integer', coded(codes, 2 * limit), fromFloats(quantized.scales, 'BF16'));
  }
  const words = wordsOf(bytes, dtype);
  const codebook = codebookOf(bytes, dtype);
  let shorter: Uint8Array | null = null;
  if (codebook !== null) {
    const codeOf = new Map(Array.from(codebook, (word, index) => [word, index + 1]));
    const codes = new Uint8Array(words.length);
    for (let i = 0; i < codes.length; i++) codes[i] = codeOf.get(words[i]!) ?? 0;
    shorter = joined('codebook', coded(codes, codebook.length), asBytes(codebook));
  } else if (words.includes(0)) {
    const mask = new Uint8Array(words.length);
    for (let i = 0; i < mask.length; i++) mask[i] = +(words[i] !== 0);
    shorter = joined('sparse', coded(mask, 1), asBytes(words.filter((word) => word !== 0)));
  }
  return shorter !== null && shorter.length <= bytes.length ? shorter : joined('raw', bytes);
}

/** Throws MESSAGE_INVALID. */
export async function readBlock(stream: ByteStream, block: BlockShape): Promise<Block> {
  const { dtype, grid } = block;
  const [size, width] = [productOf(block.shape), ELEMENT_BYTES[dtype]];
  const encoding = encodings[await stream.byte()];
  if (encoding === 'raw') return { encoding, bytes: await stream.take(width * size) };
  if (encoding === undefined || !isFloatType(dtype)) throw invalidContainer('block', 'has an unknown encoding');
  const coded = await readCodes(stream, block);
  const { codes, levels } = coded;
  if (encoding === 'integer') {
    if (grid === undefined || levels !== 2 * largestInteger(grid.bits)) {
      throw invalidContainer('block', 'has integers that do not match its grid');
    }
    const integers = new Int8Array(size);
    for (let i = 0; i < size; i++) integers[i] = integerOfCode(codes[i]!, levels / 2);
    const quantized = { integers, scales: toFloats(await stream.take((2 * size) / grid.groupSize), 'BF16') };
    return { encoding, bytes: dequantize(quantized, block), quantized, coded };
  }
  const count = encoding === 'codebook' ? levels : codes.reduce((sum, code) => sum + +(code > 0), 0);
  const stored = wordsOf(await stream.take(width * count), dtype);
  const bytes = new Uint8Array(width * size);
  const words = wordsOf(bytes, dtype);
  for (let i = 0, next = 0; i < size; i++) {
    if (codes[i] !== 0) words[i] = stored[encoding === 'codebook' ? codes[i]! - 1 : next++]!;
  }
  return { encoding, bytes, coded };
}

/** The coders expect code 0 for a zero, and the other codes in ascending order of value. */
function codeOfInteger(integer: number, limit: number): number {
  return integer === 0 ? 0 : integer + limit + +(integer < 0);
}

function integerOfCode(code: number, limit: number): number {
  return code === 0 ? 0 : code - limit - +(code <= limit);
}

/** Returns the distinct bit patterns other than zero in ascending order of value, or null if there are too many. */
function codebookOf(bytes: Uint8Array, dtype: FloatType): Uint32Array | Uint16Array | null {
  const words = wordsOf(bytes, dtype);
  const distinct = new Set<number>();
  for (let i = 0; i < words.length; i++) if (words[i] !== 0 && distinct.add(words[i]!).size > MAX_LEVELS) return null;
  const sign = 2 ** (8 * words.BYTES_PER_ELEMENT - 1);
  const rank = (word: number) => (word >= sign ? sign - word - 1 : word);
  const sorted = [...distinct].sort((a, b) => rank(a) - rank(b));
  return dtype === 'F32' ? Uint32Array.from(sorted) : Uint16Array.from(sorted);
}

function encodeCodes(codes: Uint8Array, levels: number, block: BlockShape, coders: readonly TensorCoder[]): Uint8Array {
  const ordered = block.outputAxis === 'last' ? codes : transpose(codes, block.shape[1]);
  const { coder, payload } = shortestCode(ordered, { shape: outputsLast(block), levels }, coders);
  return Buffer.concat([Uint8Array.of(coder.id, levels, ...leb128(payload.length)), payload]);
}

async function readCodes(stream: ByteStream, block: BlockShape): Promise<NonNullable<Block['coded']>> {
  const coder = tensorCoder(await stream.byte());
  const levels = await stream.byte();
  const payload = await stream.take(await stream.length('codes', maxPayloadBytes({ size: productOf(block.shape) })));
  const codes = coder.decode(payload, { shape: outputsLast(block), levels });
  return { codes: block.outputAxis === 'last' ? codes : transpose(codes, block.shape[0]), levels, coder: coder.name };
}

/** The coders model a matrix with one column per output. */
function outputsLast({ shape, outputAxis }: BlockShape): readonly number[] {
  return outputAxis === 'last' ? shape : shape.toReversed();
}

function transpose(codes: Uint8Array, columns: number): Uint8Array {
  const rows = codes.length / columns;
  const transposed = new Uint8Array(codes.length);
  for (let row = 0, at = 0; row < rows; row++) {
    for (let column = 0; column < columns; column++) transposed[column * rows + row] = codes[at++]!;
  }
  return transposed;
}
