import { expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { blocksOfBatch, dropBound, samplesToShow } from '../../../../trainer/compression/model/drop-bound.ts';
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
    const dropOf = await dropBound(best, blocksOfBatch(samples), 'accuracy', accuracyOf);
    if ((await dropOf(moved)) < 0.01) misses++;
  }
  expect(misses).toBeLessThan(10);
});

test('equal answers show an accuracy only on enough samples', async () => {
  const model = Float32Array.of(0.5);
  const boundOn = async (count: number) => {
    const samples = blocksOfBatch({ count, inputs: new Float32Array(count), targets: new Float32Array(count) });
    return (await dropBound(model, samples, 'accuracy', accuracyOf))(model);
  };
  const needed = samplesToShow(0.002, 'accuracy');
  // A model that loses 0.2 points gives that many equal answers with this probability.
  expect(0.998 ** needed).toBeLessThan(0.05);
  expect(await boundOn(needed)).toBeLessThanOrEqual(0.002);
  expect(await boundOn(needed - 1)).toBeGreaterThan(0.002);
});
