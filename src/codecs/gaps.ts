import type { BitReader } from '../entropy-coding/bits.ts';
import type { Delta, Range } from '../sum/delta.ts';
import { type TensorLayout, tensorIndexAt } from '../sum/tensor-layout.ts';
import { countBelow } from '../support/count-below.ts';
import { invalidUpdate } from './update-codec.ts';

/** Returns the number of bits needed to store an entry count for the range. */
export function countBits({ low, high }: Range): number {
  return 32 - Math.clz32(high - low);
}

/**
 * Reads the entry count. Each entry takes at least two bits, so the payload size limits how much the caller allocates.
 */
export function readCount(reader: BitReader, range: Range): number {
  const count = reader.readLong(countBits(range));
  if (count > range.high - range.low) throw invalidUpdate('payload', 'has more entries than its partition');
  if (2 * count > reader.remaining) throw invalidUpdate('payload', 'is truncated');
  return count;
}

/** Converts ascending positions to gaps: the number of entries skipped before each position. */
export function gapsOf(positions: Uint32Array, range: Range): Uint32Array {
  const gaps = new Uint32Array(positions.length);
  for (let i = 0, next = range.low; i < gaps.length; i++) {
    gaps[i] = positions[i]! - next;
    next = positions[i]! + 1;
  }
  return gaps;
}

/** Reads one gap. `slack` is the largest possible sum of all remaining gaps. */
type ReadGap = (slack: number) => number;

/**
 * Reads `count` gaps and converts them to positions. `count` must not exceed the length of the range.
 *
 * @param readRest called after each gap to read the rest of that entry, such as its sign
 */
export function readPositions(
  count: number,
  { low, high }: Range,
  readGap: ReadGap,
  readRest: (index: number, position: number) => void,
): Uint32Array {
  const positions = new Uint32Array(count);
  let slack = high - low - count;
  for (let i = 0, next = low; i < count; i++) {
    const gap = readGap(slack);
    slack -= gap;
    if (slack < 0) throw invalidUpdate('payload', 'has a position that is out of range');
    positions[i] = next + gap;
    next += gap + 1;
    readRest(i, positions[i]!);
  }
  return positions;
}

export function everyPosition({ low, high }: Range): Uint32Array {
  const positions = new Uint32Array(high - low);
  for (let i = 0; i < positions.length; i++) positions[i] = low + i;
  return positions;
}

/** Splits ascending positions by tensor. Each range holds indices into `positions`. */
export function* runsByTensor(positions: Uint32Array, layout: TensorLayout): Generator<Range> {
  for (let low = 0, high = 0; low < positions.length; low = high) {
    const { offset, size } = layout.tensors[tensorIndexAt(layout, positions[low]!)]!;
    high = countBelow(positions, offset + size);
    yield { low, high };
  }
}

/** Returns the range of the model from a delta's first entry to its last. */
export function extentOf({ positions, offset, values }: Delta): Range {
  if (positions === null) return { low: offset, high: offset + values.length };
  return { low: offset + (positions[0] ?? 0), high: offset + (positions.at(-1) ?? -1) + 1 };
}

/** Returns how many entries of a delta precede a position in the model. */
export function entriesBefore({ positions, offset, values }: Delta, position: number): number {
  if (positions !== null) return countBelow(positions, position - offset);
  return Math.max(0, Math.min(values.length, position - offset));
}
