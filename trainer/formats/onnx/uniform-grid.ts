/** Fewer levels, such as binary and ternary weights, lie on a grid whatever has chosen them. */
const MIN_LEVELS = 4;
const MAX_INT8 = 127;
/** A codebook is rounded to float16. These are twice its relative error, and the spacing of its subnormal values. */
const RELATIVE_TOLERANCE = 2 ** -10;
const ABSOLUTE_TOLERANCE = 2 ** -24;

/** Levels that are integer multiples of one scale. */
export interface UniformGrid {
  readonly scale: number;
  /** The multiple of each level. */
  readonly integers: readonly number[];
}

/**
 * Recognizes the levels of a uniform quantizer, because a model file does not name its quantizer. Returns null for
 * other levels. About half of the grid must be in use, because any levels are close to a grid that is fine enough.
 */
export function uniformGridOf(levels: readonly number[]): UniformGrid | null {
  if (levels.length < MIN_LEVELS) return null;
  const largest = Math.max(...levels.map(Math.abs));
  for (let steps = 1; steps <= Math.min(levels.length, MAX_INT8); steps++) {
    const integers = levels.map((level) => Math.round((level * steps) / largest));
    // The least-squares scale averages out the rounding of the levels.
    const scale = dot(levels, integers) / dot(integers, integers);
    const isOnGrid = (level: number, at: number) =>
      Math.abs(level - scale * integers[at]!) <= RELATIVE_TOLERANCE * Math.abs(level) + ABSOLUTE_TOLERANCE;
    if (levels.every(isOnGrid)) return { scale, integers };
  }
  return null;
}

function dot(one: readonly number[], other: readonly number[]): number {
  return one.reduce((sum, entry, at) => sum + entry * other[at]!, 0);
}
