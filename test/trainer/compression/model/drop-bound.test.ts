import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { dropBound } from '../../../../trainer/compression/model/drop-bound.ts';
import type { Minibatch } from '../../../../trainer/data/dataset.ts';

/** The accuracy of a classifier whose only parameter is its threshold. */
async function accuracyOf([threshold]: Float32Array, { count, inputs, targets }: Minibatch): Promise<number> {
  return inputs.filter((input, at) => Number(input > threshold!) === targets[at]).length / count;
}

test('the bound rarely falls below the true drop, which a plain measurement does half of the time', async () => {
  const random = seededRandom('drop');
  // The label is 1 with the probability of the input, so moving the threshold by 0.1 costs one point.
  const [best, moved] = [Float32Array.of(0.5), Float32Array.of(0.6)];
  let misses = 0;
  for (let trial = 0; trial < 100; trial++) {
    const inputs = Float32Array.from({ length: 1000 }, () => random.uniform());
    const samples = { count: inputs.length, inputs, targets: inputs.map((input) => Number(random.uniform() < input)) };
    const dropOf = await dropBound(best, samples, accuracyOf);
    expect(await dropOf(best)).toBe(0);
    if ((await dropOf(moved)) < 0.01) misses++;
  }
  expect(misses).toBeLessThan(10);
});
