import { configError } from '../../../src/support/errors.ts';
import type { Random } from '../../../src/support/random.ts';

/** The order of a shard's samples in each epoch. An epoch shuffles the order of the one before. */
export class ShuffledEpochs {
  readonly length: number;
  readonly #shard: Uint32Array;
  readonly #createRandom: () => Random;
  #current: { epoch: number; readonly order: Uint32Array; readonly random: Random } | null = null;

  /**
   * @param createRandom Is called again for a return to an earlier epoch, and must then begin with the same numbers.
   * @throws CONFIG_INVALID if the shard is empty
   */
  constructor(shard: Uint32Array, createRandom: () => Random) {
    if (shard.length === 0) {
      throw configError('data.train', 'this peer has no training samples', 'use more samples or fewer peers');
    }
    this.length = shard.length;
    this.#shard = shard;
    this.#createRandom = createRandom;
  }

  at(epoch: number, index: number): number {
    if (this.#current === null || this.#current.epoch > epoch)
      this.#current = { epoch: -1, order: this.#shard.slice(), random: this.#createRandom() };
    const current = this.#current;
    for (; current.epoch < epoch; current.epoch++) current.random.shuffle(current.order);
    return current.order[index]!;
  }
}
