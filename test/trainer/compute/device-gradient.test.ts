import { memory } from '@tensorflow/tfjs-core';
import { describe, expect, test } from 'vitest';
import { TrialTraining } from '../../../bin/doctor/trial-training.ts';
import type { BackendName } from '../../../src/config/backends.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { GRADIENT_TOLERANCE, gradientError } from '../../../trainer/compute/gradient-check.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { initialParameters } from '../../../trainer/models/initial-parameters.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { network } from '../../../trainer/models/network.ts';
import { transformer } from '../../../trainer/models/transformer.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';
import { taskOf } from '../../../trainer/tasks/tasks.ts';
import { describeOn, needing, tensorflow, testedBackends } from '../../support/backends.ts';
import { TensorLedger, withBinding } from '../../support/watch-binding.ts';

const VOCABULARY = 11;
const text = transformer({ vocabulary: VOCABULARY, context: 8, width: 16, heads: 2, blocks: 2 }).toJSON();
const withDropout = network([8], ({ Embedding, Dropout, Dense }, input) =>
  Dense(Dropout(Embedding(input, { inputDim: VOCABULARY, outputDim: 16 }), { rate: 0.5 }), { units: VOCABULARY }),
).toJSON();

/** Returns a function that computes the loss and the gradient for a seed's weights and tokens. */
async function stepOn(backend: BackendName, topology: unknown, microBatchSize?: number) {
  const task = taskOf({ name: 'next-token' });
  const compute = await createCompute({ topology, task, backend, ...(microBatchSize && { microBatchSize }) });
  return async (seed: number, count = 7, isTaught = false) => {
    const random = seededRandom(seed);
    const length = count * modelSpecOf(topology).inputShape[0]!;
    const tokens = () => Float32Array.from({ length }, () => random.below(VOCABULARY));
    const batch = { count, inputs: tokens(), targets: tokens(), seed };
    const taught = isTaught && { taught: Float32Array.from({ length: length * VOCABULARY }, () => random.normal()) };
    const gradient = new Float32Array(compute.layout.size);
    const loss = await compute.gradient(initialParameters(compute.layout, random), { ...batch, ...taught }, gradient);
    return { loss, gradient };
  };
}

type Result = Awaited<ReturnType<Awaited<ReturnType<typeof stepOn>>>>;

function expectClose(actual: Result, expected: Result): void {
  expect(actual.loss).toBeCloseTo(expected.loss, 4);
  const peak = Math.max(...expected.gradient.map(Math.abs));
  const errors = actual.gradient.map((entry, i) => Math.abs(entry - expected.gradient[i]!));
  expect(Math.max(...errors) / peak).toBeLessThan(1e-4);
}

describeOn(testedBackends, 'a batch that is split', (backend) => {
  test('has the loss and the gradient of the whole, in the first step and in later ones', async () => {
    const [split, whole] = [await stepOn(backend, text, 3), await stepOn('wasm', text)];
    for (const seed of [1, 2]) expectClose(await split(seed), await whole(seed));
    expectClose(await split(3, 7, true), await whole(3, 7, true));
  });
});

describe('on TensorFlow', needing(tensorflow), () => {
  test('a replayed step has the bits of a first one, and dropout is drawn anew', async () => {
    for (const topology of [text, withDropout]) {
      const [used, fresh] = [await stepOn(tensorflow, topology), await stepOn(tensorflow, topology)];
      await used(1);
      expect(await used(2)).toEqual(await fresh(2));
      expectClose(await used(3, 2), await (await stepOn('wasm', topology))(3, 2));
    }
  });

  test('a batch is split further when the device runs out of memory, and nothing leaks', async () => {
    const [step, expected] = [await stepOn(tensorflow, text), await (await stepOn('wasm', text))(1, 64)];
    await step(1, 64);
    const { numTensors } = memory();
    const ledger = new TensorLedger(24 * modelSpecOf(text).activationBytes);
    expectClose(await ledger.during(() => step(1, 64)), expected);
    expect(ledger.refusals).toBeGreaterThan(0);
    expect(memory().numTensors).toBe(numTensors);
  });

  test.each([
    'OOM when allocating tensor with shape[1] and type float',
    'Failed copying input tensor: Dst tensor is not initialized.',
    'No algorithm worked! Error messages: Out of memory while trying to allocate 1073741824 bytes.',
  ])('a step warns and an evaluation goes on after "%s"', async (message) => {
    const limits: number[] = [];
    const onSplit = (samples: number) => limits.push(samples);
    const compute = await createCompute({
      topology: text,
      task: taskOf({ name: 'next-token' }),
      backend: tensorflow,
      onSplit,
    });
    const parameters = initialParameters(compute.layout, seededRandom(1));
    const tokens = Float32Array.from({ length: 6 * 8 }, (_, index) => index % VOCABULARY);
    const batch = { count: 6, inputs: tokens, targets: tokens };
    const failingOnce = <T>(work: () => Promise<T>) => {
      let hasFailed = false;
      return withBinding(
        (binding) => ({
          executeOp(name, ...rest) {
            if (hasFailed || !name.includes('MatMul')) return binding.executeOp(name, ...rest);
            hasFailed = true;
            throw new Error(message);
          },
        }),
        work,
      );
    };
    const { loss } = await compute.evaluate(parameters, batch);
    expect((await failingOnce(() => compute.evaluate(parameters, batch))).loss).toBeCloseTo(loss, 5);
    const gradient = new Float32Array(parameters.length);
    expect(await failingOnce(() => compute.gradient(parameters, batch, gradient))).toBeCloseTo(loss, 4);
    expect(limits).toEqual([3]);
  });

  test('an evaluation keeps the attention scores of only a few long samples at a time', async () => {
    const topology = transformer({ vocabulary: VOCABULARY, context: 1024, width: 16, heads: 4, blocks: 1 }).toJSON();
    const compute = await createCompute({ topology, task: taskOf({ name: 'next-token' }), backend: tensorflow });
    const tokens = new Float32Array(12 * 1024);
    const ledger = new TensorLedger();
    const parameters = initialParameters(compute.layout, seededRandom(1));
    await ledger.during(() => compute.evaluate(parameters, { count: 12, inputs: tokens, targets: tokens }));
    // One matrix of scores for all samples would take 201 MB, and a pass has several.
    expect(ledger.peakBytes).toBeLessThan(5 * 2 ** 26);
  });

  test("twelve of GPT-2's blocks keep less than 2 GB per sample, as the memory check expects", async () => {
    const blocksOf = (blocks: number) =>
      transformer({ vocabulary: VOCABULARY, context: 1024, width: 768, heads: 12, blocks }).toJSON();
    const peaks: number[] = [];
    for (const blocks of [1, 2]) {
      const [step, ledger] = [await stepOn(tensorflow, blocksOf(blocks)), new TensorLedger()];
      await ledger.during(() => step(1, 1));
      peaks.push(ledger.peakBytes - 4 * modelSpecOf(blocksOf(blocks)).layout.size);
    }
    const twelve = peaks[0]! + 11 * (peaks[1]! - peaks[0]!);
    expect(twelve).toBeLessThan(2e9);
    const { activationBytes, attentionScores } = modelSpecOf(blocksOf(12));
    expect(Math.abs((activationBytes + 16 * attentionScores) / twelve - 1)).toBeLessThan(0.15);
  });

  test('a step of gpt-char creates at most 700 tensors, and frees them even if their IDs have overflowed', async () => {
    const training = { optimizer: 'adamw', batchSize: 2, learningRate: 1e-3 };
    const trial = await TrialTraining.create({
      backend: tensorflow,
      topology: topologyOf('gpt-char').topology,
      training,
    });
    const ledger = new TensorLedger(Number.POSITIVE_INFINITY, true);
    await ledger.during(async () => {
      for (let step = 0; step < 9; step++) await trial.step();
      const { created, live } = ledger;
      await trial.step();
      expect(ledger.created - created).toBeLessThanOrEqual(700);
      // A new learning rate or offset is cached as a constant.
      expect(ledger.live - live).toBeLessThan(10);
    });
  });

  const errorWith = (change: (name: string, values: Float32Array) => void) =>
    withBinding(
      (binding) => ({
        executeOp(name, attributes, ids, outputs) {
          if (!/MatMul|BiasAddGrad/.test(name)) return binding.executeOp(name, attributes, ids, outputs);
          const changed = ids.map((id) => {
            const values = binding.tensorDataSync(id).slice() as Float32Array;
            change(name, values);
            const { shape } = binding.executeOp('Identity', [], [id], 1)[0]!;
            return binding.createTensor(shape, binding.TF_FLOAT, values);
          });
          return binding.executeOp(name, attributes, changed, outputs);
        },
      }),
      () => gradientError(tensorflow),
    );

  test.each([0x1000, 0])('the gradient check allows for TF32, with %d added before truncation', async (half) => {
    const error = await errorWith((name, values) => {
      const bits = new Int32Array(values.buffer);
      if (name.includes('MatMul')) bits.set(bits.map((word) => (word + half) & ~0x1fff));
    });
    expect(error).toBeGreaterThan(1e-5);
    expect(error).toBeLessThan(GRADIENT_TOLERANCE / 4);
  });

  test("the gradient check catches a bias's gradient that is 3% too large", async () => {
    const error = await errorWith((name, values) => name === 'BiasAddGrad' && values.set(values.map((x) => 1.03 * x)));
    expect(error).toBeGreaterThan(GRADIENT_TOLERANCE);
  });
});
