import { expect, test } from 'vitest';
import { quantizers } from '../../../../src/compression/quantizers/quantizers.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { encodeFixed16 } from '../../../../trainer/formats/mur/sixteen-bits.ts';

const round = quantizers.get('16-bit')!.round!;
const random = seededRandom(7);
const weights = Float32Array.from({ length: 50_000 }, () => 0.1 * random.normal());
/** The largest magnitude is between 0.25 and 0.5, and must fit in 32,767 steps. */
const STEP = 2 ** -16;

test('saved weights are rounded to the nearest of 65,535 values and take two bytes each', () => {
  const rounded = weights.slice();
  round(rounded, false);
  const errors = rounded.map((value, i) => Math.abs(value - weights[i]!));
  expect(Math.max(...errors)).toBeLessThanOrEqual(STEP / 2);
  expect(encodeFixed16(rounded)).not.toBeNull();
});

test('stochastic rounding preserves the mean during training', () => {
  const smaller = weights.map((weight) => Math.round(weight / STEP) * STEP + 0.25 * STEP);
  const meanError = (byChance: boolean) => {
    const rounded = smaller.slice();
    round(rounded, byChance);
    return rounded.reduce((sum, value, i) => sum + value - smaller[i]!, 0) / weights.length / STEP;
  };
  expect(meanError(false)).toBeCloseTo(-0.25, 2);
  expect(meanError(true)).toBeCloseTo(0, 2);
});

test('a tensor of zeros is unchanged', () => {
  const zeros = new Float32Array(3);
  round(zeros, true);
  expect(zeros).toEqual(new Float32Array(3));
});
