import type { Draw } from '../../peer/data/data-cursor.ts';
import { shareOfLane } from '../../peer/data/lanes.ts';
import { LANES_PER_SHARE } from '../../protocols/status/data-ledger.ts';
import { permutation } from '../../src/support/permutation.ts';
import type { Passes } from './passes.ts';

/** One peer's share of an array. Each iteration is an epoch, with a new order and a new share. */
export interface Share<T> extends Iterable<T> {
  readonly length: number;
}

/** All peers shuffle alike, and the shares take turns. */
export function splitArray<T>(items: ArrayLike<T>, passes: Passes, seed: number): Share<T> {
  let order = { epoch: 0, at: permutation(items.length, seed, 0) };
  const positionOf = ({ share, index }: Pick<Draw, 'share' | 'index'>) => index * passes.shares + share;
  const lengthOf = (lane: number) => {
    const first = positionOf({ share: shareOfLane(lane), index: lane % LANES_PER_SHARE });
    return Math.max(0, Math.ceil((items.length - first) / (LANES_PER_SHARE * passes.shares)));
  };
  return {
    get length() {
      return passes.lanes.reduce((sum, lane) => sum + lengthOf(lane), 0);
    },
    *[Symbol.iterator]() {
      for (const draw of passes.next()) {
        const position = positionOf(draw);
        if (position >= items.length) continue;
        if (order.epoch !== draw.epoch) order = { epoch: draw.epoch, at: permutation(items.length, seed, draw.epoch) };
        passes.take(draw);
        yield items[order.at(position)]!;
      }
    },
  };
}

/** A stream keeps its order. The shares rotate with each epoch. */
export function splitStream<T>(stream: Iterable<T>, passes: Passes): Iterable<T> {
  return {
    *[Symbol.iterator]() {
      const reader = new StreamReader(() => stream[Symbol.iterator](), stream, passes);
      try {
        for (const draw of passes.next()) {
          if (reader.isPast(draw)) reader.reopen(draw)?.return?.();
          let result: IteratorResult<T> | undefined;
          while (reader.isBefore(draw)) result = reader.count(reader.iterator!.next());
          if (reader.takes(draw) && result !== undefined) yield result.value;
        }
      } finally {
        reader.iterator?.return?.();
      }
    },
  };
}

export function splitAsyncStream<T>(stream: AsyncIterable<T>, passes: Passes): AsyncIterable<T> {
  return {
    async *[Symbol.asyncIterator]() {
      const reader = new StreamReader(() => stream[Symbol.asyncIterator](), stream, passes);
      try {
        for (const draw of passes.next()) {
          if (reader.isPast(draw)) await reader.reopen(draw)?.return?.();
          let result: IteratorResult<T> | undefined;
          while (reader.isBefore(draw)) result = reader.count(await reader.iterator!.next());
          if (reader.takes(draw) && result !== undefined) yield result.value;
        }
      } finally {
        await reader.iterator?.return?.();
      }
    },
  };
}

/** Tracks the place in a stream. A lane that is behind it needs a new iterator, which a generator cannot give. */
class StreamReader<I> {
  iterator: I | null = null;
  readonly #open: () => I;
  readonly #stream: unknown;
  readonly #passes: Passes;
  #epoch = 0;
  #read = 0;
  #hasEnded = false;

  constructor(open: () => I, stream: unknown, passes: Passes) {
    this.#open = open;
    this.#stream = stream;
    this.#passes = passes;
  }

  isPast(draw: Draw): boolean {
    if (this.iterator === null) return true;
    return this.iterator !== this.#stream && (draw.epoch !== this.#epoch || this.#read > this.#positionOf(draw));
  }

  /** Returns the previous iterator. */
  reopen({ epoch }: Draw): I | null {
    const previous = this.iterator;
    [this.iterator, this.#epoch, this.#read, this.#hasEnded] = [this.#open(), epoch, 0, false];
    return previous;
  }

  isBefore(draw: Draw): boolean {
    return !this.#hasEnded && this.#read <= this.#positionOf(draw);
  }

  count<T>(result: IteratorResult<T>): IteratorResult<T> {
    if (result.done) this.#hasEnded = true;
    else this.#read++;
    return result;
  }

  /** Takes the item, unless the stream has ended before it. */
  takes(draw: Draw): boolean {
    const exists = this.#read > this.#positionOf(draw);
    if (exists) this.#passes.take(draw);
    return exists;
  }

  #positionOf(draw: Draw): number {
    return draw.index * this.#passes.shares + this.#passes.cursor.turnOf(draw);
  }
}
