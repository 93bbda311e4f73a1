import type { BatchLosses, LossProbe } from '../../peer/accumulator/guards/loss-probe.ts';
import { peerRandom } from '../../src/config/swarm-config.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import type { Dataset, Minibatch } from '../data/dataset.ts';
import { samplesAt } from '../data/sampling/evaluation-samples.ts';
import { Minibatches, type Source } from '../data/sampling/minibatches.ts';
import type { Manifest } from '../manifest.ts';
import { sampleRandom } from './peer-shard.ts';
import type { SharedModel } from './shared-model.ts';

const PROBE_BATCHES = 4;
/**
 * The batch size for probing, large enough to detect a rise in loss. If the training batch size is smaller, it is used
 * instead, because memory may be tight.
 */
const MAX_PROBE_BATCH_SIZE = 32;
const TRIAL_BATCHES = 16;
const TRIAL_BATCH_SIZE = 16;

type Model = Pick<SharedModel, 'loss'>;

interface ProbeParts {
  readonly model: Model;
  readonly dataset: Dataset;
  /** Indices of the samples in this peer's shard. */
  readonly indices: Uint32Array;
  /** See `referenceBatches`. */
  readonly reference: readonly Minibatch[];
}

/**
 * Returns a few fixed minibatches from all shards of the training split. Test samples must not decide which updates are
 * kept. Call it before training, so that data that goes bad later is compared with good data.
 */
export function referenceBatches(dataset: Dataset, { seed, training }: Manifest): Minibatch[] {
  const random = seededRandom(seed).fork('probes');
  const length = Math.min(training.batchSize, MAX_PROBE_BATCH_SIZE);
  const draw = () => Uint32Array.from({ length }, () => random.below(dataset.train.count));
  return Array.from({ length: PROBE_BATCHES }, () => samplesAt(dataset, dataset.train, draw()));
}

/** Creates the loss measurements that the update guard and the poisoning detector use. */
export function lossProbe(
  { model, dataset, indices, reference }: ProbeParts,
  { seed, training }: Manifest,
  shard: number,
): LossProbe {
  const size = Math.min(training.batchSize, MAX_PROBE_BATCH_SIZE);
  const random = peerRandom(seed, shard).fork('probes');
  // Created lazily, because each stream copies the shard's indices and most runs need neither.
  let own: Minibatches | undefined;
  let trials: LossProbe['trials'] | undefined;
  return {
    validation: () => lossesOn(model, reference),
    shard() {
      const batches = (own ??= new Minibatches(dataset, indices, size, random.fork('own')));
      return drawLosses(model, PROBE_BATCHES, () => batches.next());
    },
    trials() {
      trials ??= trialsFrom(model, dataset, indices, sampleRandom(seed, shard));
      return trials();
    },
  };
}

export function trialsFrom(model: Model, source: Source, indices: Uint32Array, random: Random): LossProbe['trials'] {
  const batches = new Minibatches(source, indices, TRIAL_BATCH_SIZE, random.fork('trials'));
  return () => drawLosses(model, TRIAL_BATCHES, () => batches.next());
}

function drawLosses(model: Model, count: number, next: () => Minibatch): BatchLosses {
  const batches = Array.from({ length: count }, () => {
    const batch = next();
    // Copy the batch, because `Minibatches` reuses its arrays.
    return { ...batch, inputs: batch.inputs.slice(), targets: batch.targets.slice() };
  });
  return lossesOn(model, batches);
}

function lossesOn(model: Model, batches: readonly Minibatch[]): BatchLosses {
  return async (weights) => {
    const losses: number[] = [];
    for (const batch of batches) losses.push(await model.loss(weights, batch));
    return losses;
  };
}
