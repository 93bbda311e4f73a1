import { largestInteger } from '../../../compression/quantizers/group-wise.ts';
import type { TensorCoder } from '../../../compression/tensor-coders/tensor-coder.ts';
import { bestCode } from '../../../compression/tensor-coders/tensor-coders.ts';
import { asBytes, leb128, sameBits } from '../../../support/bytes.ts';
import { codeOfInteger, type Encoding, encodings, outputsLast, transpose } from './blocks.ts';
import { findCodebook, GOLDEN_RATIO } from './codebook.ts';
import { fromFloats, isFloatType, type Words, wordsOf } from './floats.ts';
import type { BlockShape } from './header.ts';
import { recoverIntegers } from './integers.ts';

/**
 * With a smaller share of zeros, a block is not pruned. Coding its mask would take many times as long as writing it,
 * and save at most 5% with Huffman codes.
 */
const MIN_ZEROS = 1 / 12;
/** Up to this many entries, trying a mask costs next to nothing. Pruning may leave a small layer almost dense. */
const SMALL_BLOCK = 2 ** 13;
/** The share of zeros is estimated from this many entries. Its standard error is 0.4 points near `MIN_ZEROS`. */
const SAMPLE_SIZE = 2 ** 12;

/**
 * Encodes a block without loss, in pieces that may include `bytes` itself. An edit that has moved it off its grid only
 * makes it larger.
 */
export function encodeBlock(bytes: Uint8Array, block: BlockShape, coders: readonly TensorCoder[]): Uint8Array[] {
  const raw = [Uint8Array.of(encodings.indexOf('raw')), bytes];
  const { dtype, grid } = block;
  if (!isFloatType(dtype)) return raw;
  const coded = (encoding: Encoding, codes: Uint8Array, levels: number, values: Uint8Array) => {
    const isOrdered = block.outputAxis === 'last' || levels === 0;
    const ordered = isOrdered ? codes : transpose(codes, block.shape[1]);
    const { coder, payload } = bestCode(ordered, { shape: outputsLast(block), levels }, coders);
    return [Uint8Array.of(encodings.indexOf(encoding), coder.id, levels, ...leb128(payload.length)), payload, values];
  };
  const quantized = grid && recoverIntegers(bytes, block);
  if (quantized) {
    const limit = largestInteger(grid.bits);
    return coded('integer', codesOf(quantized.integers, limit), 2 * limit, fromFloats(quantized.scales, 'BF16'));
  }
  const words = wordsOf(bytes, dtype);
  const found = isZero(bytes)
    ? { codes: new Uint8Array(words.length), codebook: words.slice(0, 0) }
    : findCodebook(words);
  let shorter: Uint8Array[];
  if (found !== null) {
    shorter = coded('codebook', found.codes, found.codebook.length, asBytes(found.codebook));
  } else if (isWorthMasking(words)) {
    const { mask, values } = withoutZeros(words);
    shorter = coded('sparse', mask, 1, asBytes(values));
  } else {
    return raw;
  }
  return shorter.reduce((sum, { length }) => sum + length, 0) <= bytes.length ? shorter : raw;
}

function codesOf(integers: Int8Array, limit: number): Uint8Array {
  const table = Uint8Array.from({ length: 2 * limit + 1 }, (_, index) => codeOfInteger(index - limit, limit));
  const codes = new Uint8Array(integers.length);
  for (let i = 0; i < codes.length; i++) codes[i] = table[integers[i]! + limit]!;
  return codes;
}

/** Comparing each byte with the next is many times faster than a loop. */
function isZero(bytes: Uint8Array): boolean {
  return bytes[0] === 0 && sameBits(bytes.subarray(1), bytes.subarray(0, -1));
}

function isWorthMasking(words: Words): boolean {
  if (words.length <= SMALL_BLOCK) return words.includes(0);
  // Multiples of the golden ratio spread evenly over the rows and the columns of any shape.
  const scale = words.length / 2 ** 32;
  let zeros = 0;
  for (let i = 0; i < SAMPLE_SIZE; i++) zeros += +(words[Math.floor((Math.imul(i, GOLDEN_RATIO) >>> 0) * scale)] === 0);
  return zeros >= MIN_ZEROS * SAMPLE_SIZE;
}

function withoutZeros(words: Words): { mask: Uint8Array; values: Words } {
  const mask = new Uint8Array(words.length);
  const values = words.slice();
  let count = 0;
  // The loop has no branch, because the positions of zeros cannot be predicted.
  for (let i = 0; i < words.length; i++) {
    const word = words[i]!;
    const kept = (word | -word) >>> 31;
    values[count] = word;
    mask[i] = kept;
    count += kept;
  }
  return { mask, values: values.subarray(0, count) };
}
