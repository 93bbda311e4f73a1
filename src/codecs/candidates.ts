import { FoundEntries, scan } from '../kernels/vectors.ts';
import type { Range } from '../sum/delta.ts';
import { requireFinite } from '../sum/fixed-point.ts';
import { BIN_SHIFT, binOf, edgeOf } from './magnitude-bins.ts';

/** The number of entries from which the cutoff of a large tensor is estimated. */
const SAMPLES = 4096;
/** The cutoff leaves this many standard deviations of room for the error of that estimate. */
const MARGIN = 3;
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

const sampledBins = new Uint16Array(2 ** (31 - BIN_SHIFT));

/** The entries of a range that top-k may select: those whose magnitude is in `firstBin` or a higher one. */
export interface Candidates {
  readonly range: Range;
  /** The sum of the squares of all entries in the range. */
  readonly energy: number;
  readonly firstBin: number;
  /** Ascending. */
  readonly positions: Uint32Array;
  readonly values: Float32Array;
}

/** Reads ranges of the residual once. Call it inside `withWorkspace`. Throws TRAINING_DIVERGED. */
export function findCandidates(
  residual: Float32Array,
  wanted: readonly Pick<Candidates, 'range' | 'firstBin'>[],
): Candidates[] {
  const found = new FoundEntries(wanted.reduce((sum, { range }) => sum + range.high - range.low, 0));
  return wanted.map(({ range, firstBin }) => {
    const start = found.length;
    const energy = scan(residual.subarray(range.low, range.high), edgeOf(firstBin), range.low, found);
    requireFinite(energy);
    const [positions, values] = [
      found.positions.subarray(start, found.length),
      found.values.subarray(start, found.length),
    ];
    return { range, firstBin, energy, positions, values };
  });
}

/** Returns a bin that a little more than this fraction of the entries almost certainly reach. It may be 0. */
export function estimateFirstBin(residual: Float32Array, { low, high }: Range, density: number): number {
  const stride = (high - low) / SAMPLES;
  if (stride < 2) return 0;
  sampledBins.fill(0);
  // A fixed stride could stay in one column of a matrix.
  for (let k = 0, shift = 0; k < SAMPLES; k++, shift += GOLDEN_RATIO, shift -= Math.floor(shift))
    sampledBins[binOf(Math.abs(residual[low + Math.floor((k + shift) * stride)]!))]!++;
  const expected = density * SAMPLES;
  let missing = expected + MARGIN * (Math.sqrt(expected) + 1);
  let bin = sampledBins.length;
  while (bin > 0 && missing > 0) missing -= sampledBins[--bin]!;
  return bin;
}
