import type { BitReader } from '../entropy-coding/bits.ts';
import type { Range } from '../sum/delta.ts';
import { invalidUpdate } from './update-code.ts';

/** Bits that tell how many of a range's entries there are. */
export function countBits({ low, high }: Range): number {
  return 32 - Math.clz32(high - low);
}

/** Reads how many entries follow, each of two bits at least: so the bytes received bound what is allocated for them. */
export function readCount(reader: BitReader, range: Range): number {
  const count = reader.readLong(countBits(range));
  if (count > range.high - range.low) throw invalidUpdate('payload', 'has more entries than its range');
  if (2 * count > reader.remaining) throw invalidUpdate('payload', 'ends early');
  return count;
}

/** Entries skipped before each position, since the one before or the start of the range. */
export function gapsOf(positions: Uint32Array, range: Range): Uint32Array {
  const gaps = new Uint32Array(positions.length);
  for (let i = 0, next = range.low; i < gaps.length; i++) {
    gaps[i] = positions[i]! - next;
    next = positions[i]! + 1;
  }
  return gaps;
}

/** Reads one gap, given what all that are still to come may add up to. */
type ReadGap = (slack: number) => number;

/**
 * The positions behind `count` gaps, no more than the range has entries.
 *
 * @param readRest reads what follows the gap of the entry at `position`, the `index`-th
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
    if (slack < 0) throw invalidUpdate('payload', 'has a position outside its range');
    positions[i] = next + gap;
    next += gap + 1;
    readRest(i, positions[i]!);
  }
  return positions;
}

export function everyPosition({ low, high }: Range): Uint32Array {
  return new Uint32Array(high - low).map((_, i) => low + i);
}
