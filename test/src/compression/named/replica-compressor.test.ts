import { expect, test } from 'vitest';
import { type CompressionOptions, planCompression } from '../../../../src/compression/named/plan.ts';
import { ReplicaCompressor } from '../../../../src/compression/named/replica-compressor.ts';
import { inlinePool } from '../../../../src/kernels/job-pool.ts';
import { concatenate } from '../../../../src/sum/tensor-layout.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { runInSlices } from '../../../../src/support/sliced-task.ts';
import { startThreadPool } from '../../../../src/system/thread-pool.ts';
import { sourceOf } from '../../../support/weight-source.ts';

const WORKER = new URL('../../../../dist/loop/process/pool-worker.js', import.meta.url);
const [INPUTS, OUTPUTS] = [1_056, 1_100];

/** Each matrix takes two jobs, and the second has the inputs as its first axis. */
const layout = concatenate([
  { name: 'first', shape: [OUTPUTS, INPUTS], outputAxis: 'first' as const, precision: 'float32' },
  { name: 'bias', shape: [7], precision: 'float32' },
  { name: 'last', shape: [INPUTS, OUTPUTS], outputAxis: 'last' as const, precision: 'float32' },
]);
const random = seededRandom(1);
const dense = Float32Array.from({ length: layout.size }, () => (0.5 + random.below(2 ** 20) - 2 ** 19) / 2 ** 22);
const threads = await startThreadPool(WORKER, 3);

async function compressed(options: CompressionOptions, pool = inlinePool): Promise<Float32Array> {
  const compressor = new ReplicaCompressor(layout, planCompression(layout, options)!, sourceOf(dense, pool));
  for (const progress of [0.4, 1]) await runInSlices(compressor.refresh(progress), () => undefined);
  const weights = dense.slice();
  compressor.compress(weights, 0);
  return weights;
}

/** Yields `size` consecutive input weights of an output, for some outputs of both matrices. */
function* groupsIn(weights: Float32Array, size: number): Generator<number[]> {
  const last = layout.tensors[2]!.offset;
  for (let output = 0; output < OUTPUTS; output += 61) {
    for (let input = 0; input < INPUTS; input += size) {
      yield Array.from({ length: size }, (_, k) => weights[output * INPUTS + input + k]!);
      yield Array.from({ length: size }, (_, k) => weights[last + (input + k) * OUTPUTS + output]!);
    }
  }
}

test.each<CompressionOptions>([
  { sparsity: 0.5, bits: 4, groupSize: 32 },
  { sparsity: '2:4', bits: 8, groupSize: 6 },
  { sparsity: 0.75, bits: 3, quantizer: 'k-means-at-random' },
])('%j gives the same bits on a pool of threads', async (options) => {
  const weights = await compressed(options);
  expect(weights).not.toEqual(dense);
  expect(await compressed(options, threads)).toEqual(weights);
});

test('pruning keeps the planned share of the weights, and the largest ones', async () => {
  const weights = await compressed({ sparsity: 0.75 });
  const kept = weights.filter((weight) => weight !== 0);
  expect(kept.length / (2 * INPUTS * OUTPUTS)).toBeCloseTo(0.25, 2);
  expect(weights.every((weight, i) => weight === dense[i] || (weight === 0 && Math.abs(dense[i]!) < 0.096))).toBe(true);
});

test('each block keeps two weights, and each group is on the grid of its largest', async () => {
  const pruned = await compressed({ sparsity: '2:4' });
  expect([...groupsIn(pruned, 4)].every((block) => block.filter((weight) => weight !== 0).length === 2)).toBe(true);
  const expected = [...groupsIn(pruned, 6)];
  const actual = [...groupsIn(await compressed({ sparsity: '2:4', bits: 4, groupSize: 6 }), 6)];
  const isOnGrid = (group: number[], k: number) => {
    const scale = Math.max(...group.map(Math.abs)) / 7;
    return group.every(
      (weight, i) => Number.isInteger(weight / scale) && Math.abs(weight - expected[k]![i]!) < 0.54 * scale,
    );
  };
  expect(actual.every(isOnGrid)).toBe(true);
});
