/** @module-tag slow */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { BackendName } from '../../src/config/backends.ts';
import { seededRandom } from '../../src/support/random.ts';
import { type Compute, isGpu } from '../../trainer/compute/compute.ts';
import { gradientError } from '../../trainer/compute/gradient-check.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import type { Minibatch } from '../../trainer/data/dataset.ts';
import { tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';
import { activationNames } from '../../trainer/models/layers/activation.ts';
import { describeOn, testedBackends } from '../support/backends.ts';

/** A model with two dense layers, and a batch for it. */
const problems = fc.record({
  inputs: fc.integer({ min: 1, max: 40 }),
  units: fc.integer({ min: 1, max: 40 }),
  classes: fc.integer({ min: 2, max: 12 }),
  activation: fc.constantFrom(...activationNames),
  count: fc.integer({ min: 1, max: 33 }),
  seed: fc.nat(),
});
type Problem = typeof problems extends fc.Arbitrary<infer T> ? T : never;

const dense = (units: number, activation: string) => ({ class_name: 'Dense', config: { units, activation } });

function topologyOf({ inputs, units, classes, activation }: Problem) {
  const input = { class_name: 'InputLayer', config: { batch_input_shape: [null, inputs] } };
  return {
    class_name: 'Sequential',
    config: { layers: [input, dense(units, activation), dense(classes, 'linear')] },
  };
}

function batchOf({ inputs, classes, count, seed }: Problem): Minibatch {
  const random = seededRandom(seed);
  return {
    count,
    inputs: Float32Array.from({ length: count * inputs }, () => random.normal()),
    targets: Float32Array.from({ length: count }, () => random.below(classes)),
  };
}

interface Answers {
  readonly losses: readonly number[];
  readonly accuracy?: number;
  readonly gradient: Float32Array;
}

async function ask(compute: Compute, parameters: Float32Array, batch: Minibatch): Promise<Answers> {
  const gradient = new Float32Array(parameters.length);
  const loss = await compute.gradient(parameters, batch, gradient);
  const ofEach = new Float32Array(batch.count);
  const evaluation = await compute.evaluate(parameters, batch, ofEach);
  const mean = ofEach.reduce((sum, each) => sum + each, 0) / batch.count;
  return { losses: [loss, await compute.loss(parameters, batch), evaluation.loss, mean], ...evaluation, gradient };
}

// Backend-specific behavior is tested in test/trainer/compute/tensorflow/tensorflow-compute.test.ts.
describeOn(testedBackends, 'compute', (backend) => {
  it('computes the same gradient as the reference', async () => {
    expect(await gradientError(backend)).toBeLessThan(1e-5);
  });

  it('matches the reference while both run separate models', async () => {
    await fc.assert(
      fc.asyncProperty(problems, async (problem) => {
        const topology = topologyOf(problem);
        const computes = await Promise.all(
          [backend, 'cpu' as const].map((name) => createCompute({ topology, backend: name })),
        );
        const parameters = initialParameters(computes[0]!.layout, seededRandom(problem.seed));
        const batch = batchOf(problem);
        const [ours, oracle] = (await Promise.all(computes.map((each) => ask(each, parameters, batch)))) as [
          Answers,
          Answers,
        ];
        ours.losses.forEach((loss, i) => expect(loss).toBeCloseTo(oracle.losses[i]!, 4));
        // Two nearly equal outputs may swap ranks.
        expect(Math.abs(ours.accuracy! - oracle.accuracy!) * batch.count).toBeLessThanOrEqual(1);
        const peak = Math.max(1e-3, ...oracle.gradient.map(Math.abs));
        oracle.gradient.forEach((entry, i) => {
          expect(Math.abs(ours.gradient[i]! - entry) / peak).toBeLessThan(1e-4);
        });
        for (const compute of computes) compute.dispose();
      }),
      { numRuns: isGpu(backend) ? 5 : 30 },
    );
  });

  it('works in worker threads that start together, with the same bits in each', async () => {
    const workers = [startWorker(backend), startWorker(backend)];
    const results = await Promise.all(workers.map((worker) => once(worker, 'message')));
    const [[first], [second]] = results as [[Result], [Result]];
    expect(first.backend).toBe(backend);
    expect(first.gradient.some((entry) => entry !== 0)).toBe(true);
    expect(second).toEqual(first);
    await Promise.all(workers.map((worker) => worker.terminate()));
  });
});

interface Result {
  readonly backend: string;
  readonly gradient: Float32Array;
}

/** The thread starts in plain JavaScript and then enables TypeScript loading. */
function startWorker(backend: BackendName): Worker {
  const body = new URL('./gradient-worker.ts', import.meta.url).href;
  const workerData = { backend, tensorflowFolder: tensorflowFolder() };
  return new Worker(`import('tsx/esm/api').then(({ tsImport }) => tsImport('${body}', '${body}'))`, {
    eval: true,
    workerData,
  });
}
