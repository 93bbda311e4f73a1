/** What every backend has to do. It needs no test runner, so that it also runs on hosts that have only the build. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import * as fc from 'fast-check';
import type { BackendName } from '../../src/config/backends.ts';
import { seededRandom } from '../../src/support/random.ts';
import { type Compute, isGpu } from '../../trainer/compute/compute.ts';
import { gradientError } from '../../trainer/compute/gradient-check.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import type { Minibatch } from '../../trainer/data/dataset.ts';
import { tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';
import { activationNames } from '../../trainer/models/layers/activation.ts';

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

function assertBelow(error: number, bound: number): void {
  assert.ok(error < bound, `the error ${error} is not below ${bound}`);
}

/** Backend-specific behavior is tested in test/trainer/compute/tensorflow/tensorflow-compute.test.ts. */
export const computeContract: Record<string, (backend: BackendName) => Promise<void>> = {
  async 'computes the same gradient as the reference'(backend) {
    assertBelow(await gradientError(backend), 1e-5);
  },

  async 'matches the reference while both run separate models'(backend) {
    await fc.assert(
      fc.property(problems, async (problem) => {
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
        ours.losses.forEach((loss, i) => assertBelow(Math.abs(loss - oracle.losses[i]!), 5e-5));
        // Two nearly equal outputs may swap ranks.
        assert.ok(Math.abs(ours.accuracy! - oracle.accuracy!) * batch.count <= 1, 'the accuracies differ');
        const peak = Math.max(1e-3, ...oracle.gradient.map(Math.abs));
        oracle.gradient.forEach((entry, i) => assertBelow(Math.abs(ours.gradient[i]! - entry) / peak, 1e-4));
        for (const compute of computes) compute.dispose();
      }),
      { numRuns: isGpu(backend) ? 5 : 30 },
    );
  },

  async 'works in worker threads that start together, with the same bits in each'(backend) {
    const workers = [startWorker(backend), startWorker(backend)];
    const results = await Promise.all(workers.map((worker) => once(worker, 'message')));
    const [[first], [second]] = results as [[Result], [Result]];
    assert.equal(first.backend, backend);
    assert.ok(first.gradient.some((entry) => entry !== 0));
    assert.deepEqual(second, first);
    await Promise.all(workers.map((worker) => worker.terminate()));
  },
};

interface Result {
  readonly backend: string;
  readonly gradient: Float32Array;
}

/** In the sources, the thread starts in plain JavaScript and then enables TypeScript loading. */
function startWorker(backend: BackendName): Worker {
  const extension = extname(import.meta.url);
  const body = new URL(`./gradient-worker${extension}`, import.meta.url);
  const workerData = { backend, tensorflowFolder: tensorflowFolder() };
  if (extension !== '.ts') return new Worker(body, { workerData });
  return new Worker(`import('tsx/esm/api').then(({ tsImport }) => tsImport('${body}', '${body}'))`, {
    eval: true,
    workerData,
  });
}
