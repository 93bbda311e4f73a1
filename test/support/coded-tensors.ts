import type { TensorContext } from '../../src/compression/tensor-coders/tensor-coder.ts';
import type { Random } from '../../src/support/random.ts';

/** A tensor as coders get it. */
export interface CodedCase {
  readonly codes: Uint8Array;
  readonly context: TensorContext;
}

/**
 * Every entry survives with probability `density`, and has any of the values: nothing to be learned from its neighbors.
 */
export function independentTensor(
  random: Random,
  shape: readonly number[],
  levels: number,
  density: number,
): CodedCase {
  const codes = new Uint8Array(sizeOf(shape)).map(() => (random.uniform() < density ? 1 + random.below(levels) : 0));
  return { codes, context: { shape, levels } };
}

/**
 * Like the first kernel of a trained and pruned network, [side * side, units]: each unit has a few smooth bumps of
 * either sign, and of those, with some noise, about a share of `density` is large enough to survive.
 */
export function imageWeights(random: Random, side: number, units: number, levels: number, density: number): CodedCase {
  const weights = new Float32Array(side * side * units);
  for (let unit = 0; unit < units; unit++) {
    const bumps = Array.from({ length: 3 }, () => ({
      x: side * (0.5 + 0.18 * random.normal()),
      y: side * (0.5 + 0.18 * random.normal()),
      height: random.normal(),
    }));
    for (let row = 0; row < side * side; row++) {
      const near = ({ x, y }: { x: number; y: number }) =>
        Math.exp(-((x - (row % side)) ** 2 + (y - Math.floor(row / side)) ** 2) / side);
      const smooth = bumps.reduce((sum, bump) => sum + bump.height * near(bump), 0);
      weights[row * units + unit] = smooth + 0.6 * random.normal();
    }
  }
  const threshold = weights.map(Math.abs).sort()[Math.floor((1 - density) * weights.length)]!;
  const half = levels / 2;
  const codes = Uint8Array.from(weights, (weight) => {
    if (Math.abs(weight) < threshold) return 0;
    const steps = Math.min(half - 1, Math.floor(3 * (Math.abs(weight) - threshold)));
    return weight > 0 ? half + 1 + steps : half - steps;
  });
  return { codes, context: { shape: [side * side, units], levels } };
}

export const sizeOf = (shape: readonly number[]): number => shape.reduce((product, side) => product * side, 1);

/** Bytes that the codes take at the least where each is drawn for itself, with the frequencies that they have. */
export function entropyBytes(codes: Uint8Array): number {
  const counts = new Map<number, number>();
  for (const code of codes) counts.set(code, (counts.get(code) ?? 0) + 1);
  return [...counts.values()].reduce((sum, count) => sum - count * Math.log2(count / codes.length), 0) / 8;
}
