/** Operations on the unpruned entries of a vector, whose `positions` ascend. All other entries stay as they are. */
import { countBelow } from '../support/count-below.ts';
import { run, sliceOf, stripEntries, wordsOf } from './workspace.ts';

/** Computes `into[positions] = values[positions]`. */
export function copyAt(into: Float32Array, values: Float32Array, positions: Uint32Array): void {
  forEachRange(positions, (part, low, high) => {
    run('copyAt', [sliceOf(into, low, high)], [sliceOf(values, low, high), part], part.length, low, high - low);
  });
}

/** Like `copyAt`, but rounds to the nearest value of an ascending codebook. The vectors start at position `offset`. */
export function writeNearest(
  into: Float32Array,
  values: Float32Array,
  codebook: Float32Array,
  positions: Uint32Array,
  offset: number,
): void {
  const levels = codebook.length;
  if (levels === 0) return;
  const midpoints = new Float64Array(levels - 1).map((_, level) => (codebook[level]! + codebook[level + 1]!) / 2);
  forEachRange(positions, (part, low, high) => {
    const of = (vector: Float32Array) => sliceOf(vector, low - offset, high - offset);
    const inputs = [of(values), part, codebook, wordsOf(midpoints)];
    run('writeNearest', [of(into)], inputs, part.length, low, high - low, levels);
  });
}

/** Visits the positions in parts. Each lies in a range from `low` up to `high`, which is at most one strip long. */
function forEachRange(positions: Uint32Array, visit: (part: Uint32Array, low: number, high: number) => void): void {
  for (let first = 0, end = 0; first < positions.length; first = end) {
    const low = positions[first]!;
    end = countBelow(positions, low + stripEntries());
    visit(positions.subarray(first, end), low, positions[end - 1]! + 1);
  }
}
