import type { LearnerInfo } from '../../peer/accumulator/accumulator-client.ts';
import { usesBatchStatistics } from '../../src/config/variable-layout.ts';
import type { Warning } from '../../src/support/warnings.ts';
import { budgetOf } from '../compression/model/budget.ts';
import type { Compute } from '../compute/compute.ts';
import { maxMicroBatchSize } from '../compute/memory-needs.ts';
import { type DataLoss, lossMessages } from '../data/data-loss.ts';
import type { Dataset } from '../data/dataset.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { allowedLossWarnings } from './allowed-loss.ts';
import { countsBySize } from './peer-shard.ts';
import { isEvenSplit } from './shared-samples.ts';
import { hostCopyWarnings } from './weight-placement.ts';

const MAX_COUNTED_CLASSES = 32;

/** @param indices The samples of the peer's shard. */
export function describeTrainer(
  { compute, dataset }: { readonly compute: Compute; readonly dataset: Dataset },
  manifest: Manifest,
  shard: number,
  indices: Uint32Array,
): LearnerInfo {
  // Only the first peer warns about data that all peers share.
  const messages = shard === 0 || manifest.data.shards === 'own' ? (dataset.warnings ?? []) : [];
  return {
    backend: compute.backend,
    shardSamples: indices.length,
    classCounts: classCountsOf(dataset, manifest, indices),
    ...(countsBySize(manifest) && { countsBySize: true }),
    testSamples: dataset.test.count,
    dataDigest: dataset.digest,
    ...(dataset.privateDigest && { privateDigest: dataset.privateDigest }),
    warnings: [
      ...messages.map((message): Warning => ({ code: 'DATA_VALUES', message })),
      ...lossWarnings(dataset.losses),
      ...allowedLossWarnings(budgetOf(manifest, shard)?.loss, dataset, manifest),
      ...splitWarnings(compute, manifest),
      ...hostCopyWarnings({ compute }, manifest, shard),
    ],
  };
}

/** Every peer reports the losses, because its log may be the only one that its owner has. Events reach no other peer. */
export function lossWarnings(losses: readonly DataLoss[] = []): Warning[] {
  return lossMessages({ losses }).map((message) => ({ code: 'DATA_SKIPPED', message }));
}

function classCountsOf(
  { train: { labels }, preparation }: Dataset,
  { data }: Manifest,
  indices: Uint32Array,
): Record<string, number> | undefined {
  if (labels === null || isEvenSplit(data)) return undefined;
  const counts = new Map<number, number>();
  for (const index of indices) counts.set(labels[index]!, (counts.get(labels[index]!) ?? 0) + 1);
  const frequent = [...counts].sort(([, a], [, b]) => b - a).slice(0, MAX_COUNTED_CLASSES);
  return Object.fromEntries(frequent.map(([label, count]) => [preparation?.outputs?.[label] ?? label, count]));
}

function splitWarnings({ backend, layout }: Compute, { model, training }: Manifest): Warning[] {
  const fits = usesBatchStatistics(layout) ? maxMicroBatchSize(backend, modelSpecOf(model.topology)) : null;
  if (fits === null || training.batchSize <= fits) return [];
  const message = `batches are split to fit into memory, so batch norm sees at most ${fits} samples at a time`;
  return [{ code: 'BATCH_NORM_SPLIT', message }];
}
