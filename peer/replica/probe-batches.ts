import type { Dataset, Minibatch } from '../../src/datasets/dataset.ts';
import { Minibatches } from '../../src/datasets/minibatches.ts';
import type { Random } from '../../src/support/random.ts';
import { testSamples } from './evaluation-samples.ts';
import type { ProbeBatches } from './update-guard.ts';

const PROBE_BATCHES = 4;
/** Enough to see a loss rise by half. Smaller training batches are kept, because they may be all that fits in memory. */
const MAX_PROBE_BATCH_SIZE = 32;

/** Random minibatches of the test set and of a peer's shard, drawn independently of the training order. */
export function probeBatches(dataset: Dataset, shard: Uint32Array, batchSize: number, random: Random): ProbeBatches {
  const size = Math.min(batchSize, MAX_PROBE_BATCH_SIZE);
  const own = new Minibatches(dataset, shard, size, random.fork('own'));
  const draw = (next: () => Minibatch) => Array.from({ length: PROBE_BATCHES }, next);
  const testIndices = () => Uint32Array.from({ length: size }, () => random.below(dataset.test.count));
  return {
    validation: () => draw(() => testSamples(dataset, testIndices())),
    own: () =>
      draw(() => {
        const batch = own.next();
        return { ...batch, inputs: batch.inputs.slice(), targets: batch.targets.slice() };
      }),
  };
}
