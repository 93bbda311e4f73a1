import { seededRandom } from '../../src/support/random.ts';

/** One peer's share of an array. Each iteration is an epoch, with a new order and a new share. */
export interface Share<T> extends Iterable<T> {
  readonly length: number;
}

export interface ShardOf {
  readonly shard: number;
  readonly peers: number;
}

/** All peers shuffle alike, and take every `peers`th item. */
export function splitArray<T>(items: ArrayLike<T>, { shard, peers }: ShardOf, seed: number): Share<T> {
  let epoch = 0;
  return {
    length: Math.max(0, Math.ceil((items.length - shard) / peers)),
    *[Symbol.iterator]() {
      const order = Uint32Array.from({ length: items.length }, (_, index) => index);
      seededRandom(seed).fork(epoch++).shuffle(order);
      for (let position = shard; position < order.length; position += peers) yield items[order[position]!]!;
    },
  };
}

/** A stream keeps its order. The shares rotate with each epoch. */
export function splitStream<T>(stream: Iterable<T>, { shard, peers }: ShardOf): Iterable<T> {
  let epoch = 0;
  return {
    *[Symbol.iterator]() {
      let position = epoch++;
      for (const item of stream) if (position++ % peers === shard) yield item;
    },
  };
}

export function splitAsyncStream<T>(stream: AsyncIterable<T>, { shard, peers }: ShardOf): AsyncIterable<T> {
  let epoch = 0;
  return {
    async *[Symbol.asyncIterator]() {
      let position = epoch++;
      for await (const item of stream) if (position++ % peers === shard) yield item;
    },
  };
}
