import { expect, test } from 'vitest';
import { encodeAtRate, MAX_RATE, MIN_DENSE_RATE } from '../../../src/codecs/rate-encoder.ts';
import { TopKSelector } from '../../../src/codecs/top-k.ts';
import { updateCodecById } from '../../../src/codecs/update-codecs.ts';
import { addInUnits } from '../../../src/sum/delta.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { layoutOf } from '../../support/layouts.ts';

const HALF = 20_000;
const layout = layoutOf(['large', 'small'].map((name) => ({ name, shape: [HALF] })));
const context = { layout, range: { low: 0, high: layout.size }, unit: 2 ** -24 };
const random = seededRandom('rate');
const residual = Float32Array.from({ length: layout.size }, (_, i) => random.normal() * (i < HALF ? 1 : 0.01));
const selector = new TopKSelector(layout.size);
const rates = [0.05, 0.5, MIN_DENSE_RATE, MAX_RATE];

const encode = (rate: number) =>
  encodeAtRate(residual, rate, context, (range, wanted) => selector.select(residual, range, wanted, random, null));
const normOf = (values: Float32Array) => values.reduce((sum, value) => sum + value ** 2, 0);

test.each(rates)('an update at %f bits per parameter has about that size, and decodes to its delta', async (rate) => {
  const { code, encoded, delta } = await encode(rate);
  const actual = (8 * encoded.payload.length) / layout.size;
  expect(actual / rate).toBeGreaterThan(0.8);
  expect(actual / rate).toBeLessThan(1.2);
  expect(updateCodecById(code).decode(encoded, context)).toEqual(delta);
});

test('a higher rate leaves less error, also in a tensor with small updates', async () => {
  let before = [normOf(residual.subarray(0, HALF)), normOf(residual.subarray(HALF))];
  for (const rate of rates) {
    const left = residual.slice();
    addInUnits(left, (await encode(rate)).delta, -context.unit);
    const errors = [normOf(left.subarray(0, HALF)), normOf(left.subarray(HALF))];
    for (const [index, error] of errors.entries()) expect(error).toBeLessThan(before[index]!);
    before = errors;
  }
});
