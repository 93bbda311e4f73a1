import { peerRandom } from '../../src/config/swarm-config.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import { type Shard, type ShardableData, shardOf } from '../data/sampling/split-shards.ts';
import type { Manifest } from '../manifest.ts';

/** The manifest fields that determine how samples are split among peers. */
export type ShardingConfig = Pick<Manifest, 'seed' | 'peers' | 'data'>;

/** Returns the samples that a peer trains on. Throws CONFIG_INVALID if its shard would be empty. */
export function peerShard(dataset: ShardableData, { seed, peers, data }: ShardingConfig, peer: number): Shard {
  return shardOf(dataset, data.shards === 'own' ? 'own' : { ...data, peers, peer, random: seededRandom(seed) });
}

/** Whether the peers count by the sizes of their shards. An untrusted peer could claim any size. */
export function countsBySize({
  data,
  exchange,
}: {
  readonly data: Pick<Manifest['data'], 'shards' | 'dirichlet' | 'sizes' | 'weighting'>;
  readonly exchange: Pick<Manifest['exchange'], 'untrusted'>;
}): boolean {
  const { shards, dirichlet, sizes, weighting } = data;
  const mayDiffer = shards === 'own' || dirichlet !== undefined || sizes !== undefined;
  return mayDiffer && weighting !== 'equal' && !exchange.untrusted;
}

/** Returns the random generator that determines a peer's sample order. */
export function sampleRandom(seed: number, peer: number): Random {
  return peerRandom(seed, peer).fork('minibatches');
}
