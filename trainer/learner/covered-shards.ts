import { shareAmongPresent } from '../../peer/membership/shard-coverage.ts';
import type { Dataset } from '../data/dataset.ts';
import { joinRows } from '../data/sampling/merge-rows.ts';
import { peerShard, type ShardingConfig } from './peer-shard.ts';

/** Whether the shards are interchangeable parts of one data set, and not real or simulated sites. */
export function isEvenSplit({ shards, labelsPerPeer, dirichlet, sizes }: ShardingConfig['data']): boolean {
  return shards !== 'own' && !(labelsPerPeer ?? dirichlet ?? sizes);
}

/** Returns the samples of a peer's shard, and its part of those of the `missing` shards. */
export function coveredSamples(
  dataset: Dataset,
  config: ShardingConfig,
  shard: number,
  missing: readonly number[],
): Uint32Array {
  const { index, count } = shareAmongPresent(shard, config.peers, missing);
  const samplesOf = (each: number) => peerShard(dataset, config, each).indices;
  const parts = [samplesOf(shard), ...missing.map((each) => samplesOf(each).filter((_, at) => at % count === index))];
  return joinRows(parts);
}
