import type { Dataset } from '../../src/data/dataset.ts';
import { type Shard, shardOf } from '../../src/data/split-shards.ts';
import type { Manifest } from '../../src/manifest.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import { peerRandom } from '../../src/swarm-config.ts';

/** What of a manifest the samples of its peers depend on. */
export type Dealing = Pick<Manifest, 'seed' | 'peers' | 'data'>;

/** The samples that a peer trains on. Throws CONFIG_INVALID where there are none for it. */
export function peerShard(
  dataset: Pick<Dataset, 'train' | 'outputShape'>,
  { seed, peers, data }: Dealing,
  peer: number,
): Shard {
  const { labelsPerPeer, shards } = data;
  return shardOf(dataset, shards === 'own' ? shards : { peers, peer, labelsPerPeer, random: seededRandom(seed) });
}

/** What of it decides about the order of samples. */
export function sampleRandom(seed: number, peer: number): Random {
  return peerRandom(seed, peer).fork('minibatches');
}
