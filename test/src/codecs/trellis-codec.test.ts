import { describe, expect, test } from 'vitest';
import { flipSigns, HADAMARD_SIZE, hadamard } from '../../../src/codecs/rotation.ts';
import { trellisCodec } from '../../../src/codecs/trellis-codec.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { layoutOf } from '../../support/layouts.ts';

const size = 40_000;
const context = {
  layout: layoutOf([{ name: 'kernel', shape: [size] }]),
  range: { low: 0, high: size },
  unit: 2 ** -24,
};

/** Returns the fraction of the residual's energy that one update removes. */
function toldOf(residual: Float32Array, perBit: number): number {
  const { delta } = trellisCodec(perBit).encode(residual, null, context);
  let before = 0;
  let after = 0;
  residual.forEach((value, i) => {
    before += value ** 2;
    after += (value - delta.values[i]! * context.unit) ** 2;
  });
  return 1 - after / before;
}

describe('the trellis codec', () => {
  // By the rate-distortion bound, no codec can capture more than 1 - 2^(-2 * bits) of a Gaussian signal's energy.
  test.each([1, 3, 8, 10, 24])('approaches the rate-distortion bound at one bit per %i entries', (perBit) => {
    const random = seededRandom(perBit);
    const told = toldOf(
      Float32Array.from({ length: size }, () => 1e-3 * random.normal()),
      perBit,
    );
    const most = 1 - 2 ** (-2 / perBit);
    expect(told).toBeGreaterThan(0.8 * most);
    expect(told).toBeLessThan(1.01 * most);
  });

  test('encodes a few large entries as well as many similar ones', () => {
    const residual = new Float32Array(size);
    for (let i = 0; i < size; i += 97) residual[i] = i % 2 === 0 ? 0.01 : -0.02;
    expect(toldOf(residual, 8)).toBeGreaterThan(0.12);
  });

  test('corrects the quantization error in later updates', () => {
    const random = seededRandom('rest');
    const start = Float32Array.from({ length: size }, () => 1e-3 * random.normal());
    const residual = start.slice();
    for (let round = 0; round < 30; round++) {
      const { delta } = trellisCodec(8).encode(residual, null, context);
      for (let i = 0; i < size; i++) residual[i]! -= delta.values[i]! * context.unit;
    }
    const power = (values: Float32Array) => values.reduce((sum, value) => sum + value ** 2, 0);
    expect(power(residual)).toBeLessThan(0.03 * power(start));
  });

  test('writes a header and one bit per group of entries', () => {
    const { encoded } = trellisCodec(8).encode(new Float32Array(size).fill(1), null, context);
    expect(encoded.payload.length).toBe(5 + Math.ceil(size / HADAMARD_SIZE) * (HADAMARD_SIZE / 64));
  });
});

test('applying the rotation and its inverse scales integers by the Hadamard size', () => {
  const random = seededRandom('rotation');
  const values = Float32Array.from({ length: 3 * HADAMARD_SIZE }, () => random.below(2001) - 1000);
  const mixed = values.slice();
  flipSigns(mixed, 7);
  hadamard(mixed);
  hadamard(mixed);
  flipSigns(mixed, 7);
  expect(mixed).toEqual(values.map((value) => HADAMARD_SIZE * value));
});
