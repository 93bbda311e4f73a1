/** @module-tag slow */
import { getBackend, memory } from '@tensorflow/tfjs-core';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { BackendName } from '../../../../src/config/backends.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import type { Compute } from '../../../../trainer/compute/compute.ts';
import { createCompute, EVALUATION_BATCH_SIZE } from '../../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import type { Minibatch } from '../../../../trainer/data/dataset.ts';
import { initialParameters } from '../../../../trainer/models/initial-parameters.ts';
import { topologyOf } from '../../../../trainer/models/zoo.ts';
import { describeOn, presentBackends, tensorflow, testedBackends } from '../../../support/backends.ts';

const dense = (units: number, activation = 'linear') => ({ class_name: 'Dense', config: { units, activation } });
const chain = (shape: number[], ...list: object[]) => ({
  class_name: 'Sequential',
  config: { layers: [{ class_name: 'InputLayer', config: { batch_input_shape: [null, ...shape] } }, ...list] },
});
const tiny = chain([4], dense(5, 'tanh'), dense(3));

/** Dense random samples, so that every weight has a nonzero gradient. */
function randomBatch(count: number, entries: number, classes: number, seed = 1): Minibatch {
  const random = seededRandom(seed);
  return {
    count,
    inputs: Float32Array.from({ length: count * entries }, () => random.uniform()),
    targets: Float32Array.from({ length: count }, () => random.below(classes)),
  };
}

/** He normal weights and nonzero biases. */
function randomParameters(compute: Compute, seed = 1): Float32Array {
  const random = seededRandom(seed);
  return initialParameters(compute.layout, random).map((entry) => entry + 0.1 * random.normal());
}

describeOn(testedBackends, 'compute', (backend) => {
  let compute: Compute;
  beforeAll(async () => {
    compute = await createCompute({ topology: tiny, backend });
  });
  afterAll(() => compute.dispose());

  it('returns the inputs of a layer', async () => {
    const samples = randomBatch(EVALUATION_BATCH_SIZE + 7, 4, 3);
    const parameters = randomParameters(compute);
    const first = await createCompute({ topology: chain([4], dense(5, 'tanh')), backend });
    const wanted = await first.outputs(parameters.slice(0, first.layout.size), samples);
    first.dispose();
    // The second weight matrix is the third tensor, after the first bias.
    const { count, shape, values } = await compute.layerInputs(2, parameters, samples);
    expect([count, shape]).toEqual([samples.count, [5]]);
    for (const [i, value] of wanted.entries()) expect(values[i]).toBeCloseTo(value, 5);
    expect((await compute.layerInputs(0, parameters, samples)).values).toEqual(samples.inputs);
  });

  it('evaluates correctly in chunks', async () => {
    const count = EVALUATION_BATCH_SIZE + 7;
    const samples = randomBatch(count, 4, 3);
    const parameters = randomParameters(compute);
    const whole = await compute.evaluate(parameters, samples);
    let correct = 0;
    let loss = 0;
    // Each part fits into one chunk.
    for (let from = 0; from < count; from += 100) {
      const targets = samples.targets.slice(from, from + 100);
      const part = { count: targets.length, inputs: samples.inputs.slice(4 * from, 4 * (from + 100)), targets };
      const scores = await compute.evaluate(parameters, part);
      correct += Math.round(scores.accuracy! * part.count);
      loss += scores.loss * part.count;
    }
    expect(whole.accuracy).toBe(correct / count);
    expect(whole.loss).toBeCloseTo(loss / count, 5);
    expect(correct).toBeGreaterThan(0);
    expect(correct).toBeLessThan(count);
  });

  it('keeps no state between calls', async () => {
    const first = randomParameters(compute, 1);
    const second = randomParameters(compute, 2);
    const batch = randomBatch(8, 4, 3);
    const before = new Float32Array(compute.layout.size);
    const between = before.slice();
    const after = before.slice().fill(NaN);
    const loss = await compute.gradient(first, batch, before);
    await compute.gradient(second, randomBatch(5, 4, 3, 9), between);
    await compute.evaluate(second, batch);
    expect(await compute.gradient(first, batch, after)).toBe(loss);
    expect(after).toEqual(before);
    expect(between).not.toEqual(before);
    expect(first).toEqual(randomParameters(compute, 1));
  });

  it('sees parameters that the caller changed in place', async () => {
    const parameters = randomParameters(compute);
    const batch = randomBatch(8, 4, 3);
    const loss = await compute.loss(parameters, batch);
    parameters.fill(0);
    expect(await compute.loss(parameters, batch)).toBeCloseTo(Math.log(3), 6);
    expect(loss).not.toBeCloseTo(Math.log(3), 6);
  });

  it('leaks no tensors', async () => {
    const parameters = randomParameters(compute);
    const into = new Float32Array(parameters.length);
    const batch = randomBatch(8, 4, 3);
    const held = memory().numTensors;
    const other = await createCompute({ topology: tiny, backend });
    const built = memory().numTensors;
    for (let step = 0; step < 5; step++) {
      await other.gradient(parameters, batch, into);
      await other.evaluate(parameters, batch);
      expect(memory().numTensors).toBe(built);
    }
    other.dispose();
    expect(memory().numTensors).toBe(held);
    expect(await compute.gradient(parameters, batch, into)).toBeGreaterThan(0);
  });

  it('rejects inputs that do not fit the model', async () => {
    const parameters = randomParameters(compute);
    const batch = randomBatch(8, 4, 3);
    const into = new Float32Array(parameters.length);
    const refused = (field: string) => ({ code: 'CONFIG_INVALID', failure: { field } });
    const short = parameters.slice(1);
    await expect(compute.gradient(short, batch, into)).rejects.toMatchObject(refused('parameters'));
    await expect(compute.evaluate(short, batch)).rejects.toMatchObject(refused('parameters'));
    await expect(compute.gradient(parameters, batch, short)).rejects.toMatchObject(refused('gradient'));
    const broken: [string, Partial<Minibatch>][] = [
      ['batch.count', { count: 0 }],
      ['batch.inputs', { inputs: batch.inputs.slice(1) }],
      ['batch.targets', { targets: batch.targets.slice(1) }],
      ['batch.targets', { targets: batch.targets.slice().fill(3) }],
    ];
    for (const [field, part] of broken) {
      await expect(compute.gradient(parameters, { ...batch, ...part }, into)).rejects.toMatchObject(refused(field));
    }
  });
});

/** Backend names that differ in TensorFlow.js. */
const engines: Partial<Record<BackendName, string>> = { 'tensorflow-gpu': 'tensorflow', native: 'wasm' };

describeOn([tensorflow, 'webgpu'], 'all backends in a process that computes', () => {
  it.each([
    ['lenet-300-100', 16],
    // The reference backend takes seconds for a convolution.
    ['lenet-5', 1],
  ])('agree on %s, even if their calls overlap', async (name, count) => {
    const { topology } = topologyOf(name);
    const computes = await Promise.all(presentBackends.map((backend) => createCompute({ topology, backend })));
    expect(computes.map(({ backend }) => backend)).toEqual(presentBackends);
    const parameters = randomParameters(computes[0]!);
    const batch = randomBatch(count, 784, 10);
    const gradients = computes.map(() => new Float32Array(parameters.length));
    const losses = await Promise.all(computes.map((compute, i) => compute.gradient(parameters, batch, gradients[i]!)));
    // The last one is `cpu`, the reference.
    const oracle = gradients.at(-1)!;
    const peak = oracle.reduce((most, entry) => Math.max(most, Math.abs(entry)), 0);
    for (const [i, gradient] of gradients.entries()) {
      const apart = oracle.reduce((most, entry, j) => Math.max(most, Math.abs(entry - gradient[j]!)), 0);
      expect(apart / peak).toBeLessThan(1e-5);
      expect(Math.abs(losses[i]! / losses.at(-1)! - 1)).toBeLessThan(1e-5);
    }
    for (const compute of computes) {
      await compute.gradient(parameters, batch, gradients[0]!);
      expect(getBackend()).toBe(engines[compute.backend] ?? compute.backend);
      compute.dispose();
    }
  });
});
