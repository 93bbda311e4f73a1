import { DataCursor } from '../../peer/data/data-cursor.ts';
import { type DataReport, type Deal, lanesOfShare } from '../../peer/data/lanes.ts';
import type { Dataset } from '../data/dataset.ts';
import type { SampleOrder } from '../data/sampling/minibatches.ts';
import { ShuffledEpochs } from '../data/sampling/shuffled-epochs.ts';
import type { Manifest } from '../manifest.ts';
import { peerShard, type ShardingConfig, sampleRandom } from './peer-shard.ts';

/** Whether the shards are interchangeable parts of one data set, and not real or simulated sites. */
export function isEvenSplit({ shards, labelsPerPeer, dirichlet, sizes }: ShardingConfig['data']): boolean {
  return shards !== 'own' && !(labelsPerPeer ?? dirichlet ?? sizes);
}

/** Draws samples from the lanes that a peer is dealt. Every peer can reproduce the order of every shard. */
export class SharedSamples implements SampleOrder {
  readonly #dataset: Dataset;
  readonly #manifest: Manifest;
  readonly #shard: number;
  readonly #cursor: DataCursor;
  readonly #orders = new Map<number, ShuffledEpochs>();

  constructor(dataset: Dataset, manifest: Manifest, shard: number, indices: Uint32Array) {
    this.#dataset = dataset;
    this.#manifest = manifest;
    this.#shard = shard;
    this.#cursor = new DataCursor({ size: dataset.train.count, ordinal: 0 });
    this.#addOrder(shard, indices);
  }

  follow(deal: Deal): void {
    this.#cursor.follow(deal);
  }

  report(): DataReport {
    return this.#cursor.report(this.#manifest.training.batchSize);
  }

  next(): number {
    const cursor = this.#cursor;
    // A trial of the trainer, as for its speed, has no peer that deals.
    if (cursor.held.length === 0)
      cursor.follow({ shares: this.#manifest.peers, lanes: lanesOfShare(this.#shard), sets: [] });
    for (;;) {
      const draw = cursor.peek();
      const { share, epoch, index } = draw;
      const order =
        this.#orders.get(share) ?? this.#addOrder(share, peerShard(this.#dataset, this.#manifest, share).indices);
      if (index < order.length) {
        cursor.take(draw);
        return order.at(epoch, index);
      }
      cursor.endEpoch(draw);
    }
  }

  /** This counts only where the account has no position, as after a checkpoint of version 5. */
  skip(samples: number): void {
    const { length } = this.#orders.get(this.#shard)!;
    this.#cursor.start = { epoch: Math.floor(samples / length), index: samples % length };
  }

  #addOrder(share: number, indices: Uint32Array): ShuffledEpochs {
    const order = new ShuffledEpochs(indices, () => sampleRandom(this.#manifest.seed, share));
    this.#orders.set(share, order);
    return order;
  }
}
