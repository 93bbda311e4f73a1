/** Quantizes weights to a grid with a scale for each group, or to a codebook. */
import { forEachStrip } from './vectors.ts';
import { run, sliceOf } from './workspace.ts';

/** Divides a row-major tensor into groups of `size` entries that lie `stride` apart. */
export interface Groups {
  readonly size: number;
  readonly stride: number;
}

/** The multiples of each group's scale, from `-limit` to `limit`. */
export interface Grid {
  readonly groups: Groups;
  readonly scales: Float32Array;
  readonly limit: number;
}

/** Raises each of `largest` to the magnitudes in its group. `values` begins at the tensor's entry `first`. */
export function measureGroups(values: Float32Array, first: number, groups: Groups, largest: Float32Array): void {
  forEachGroupStrip(values, first, groups, largest, (strip, ofGroups, ...place) => {
    run('measureGroups', [ofGroups], [strip], ...place);
  });
}

/** Rounds each value in place to an integer multiple of its group's scale, as inference engines store weights. */
export function roundToGrid(values: Float32Array, first: number, { groups, scales, limit }: Grid): void {
  forEachGroupStrip(values, first, groups, scales, (strip, ofGroups, ...place) => {
    run('roundToGrid', [strip], [ofGroups], ...place, limit);
  });
}

/** Rounds each value in place to the nearest one of an ascending codebook, which is not empty. */
export function roundToCodebook(values: Float32Array, codebook: Float32Array): void {
  const midpoints = sliceOf(codebook, 0, codebook.length - 1).map((level, k) => (level + codebook[k + 1]!) / 2);
  forEachStrip(values.length, (low, high) => {
    run('roundToCodebook', [values.subarray(low, high)], [codebook, midpoints], high - low, codebook.length);
  });
}

/** Visits strips of `values`, each with the figures of its groups and the numbers by which a kernel finds those. */
function forEachGroupStrip(
  values: Float32Array,
  first: number,
  { size, stride }: Groups,
  figures: Float32Array,
  visit: (strip: Float32Array, ofGroups: Float32Array, ...place: number[]) => void,
): void {
  const span = size * stride;
  forEachStrip(values.length, (low, high) => {
    const [from, to] = [Math.floor((first + low) / span), Math.ceil((first + high) / span)];
    const ofGroups = sliceOf(figures, from * stride, to * stride);
    visit(values.subarray(low, high), ofGroups, high - low, first + low - from * span, size, stride);
  });
}
