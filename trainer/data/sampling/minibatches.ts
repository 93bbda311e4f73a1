import { configError } from '../../../src/support/errors.ts';
import { mixedBits, type Random } from '../../../src/support/random.ts';
import { type Dataset, type Minibatch, readTargets, sampleSize } from '../dataset.ts';

/** The parts of a data set that are needed to draw minibatches. */
export type Source = Pick<Dataset, 'train' | 'sampleShape' | 'targetSize'>;

/**
 * An endless stream of minibatches from a shard. Each epoch visits every sample once, in a new random order. A
 * minibatch can span two epochs, so all minibatches have the same size.
 */
export class Minibatches {
  readonly #source: Source;
  readonly #sampleSize: number;
  #order: Uint32Array;
  readonly #random: Random;
  /** The seed for augmentation and dropout. */
  readonly #seed: number;
  readonly #inputs: Float32Array;
  readonly #targets: Float32Array;
  readonly #batch: number;
  #position: number;
  #drawn = 0;

  /**
   * @param shard the sample indices to draw from. The array is not modified.
   * @throws CONFIG_INVALID if the shard is empty
   */
  constructor(source: Source, shard: Uint32Array, batch: number, random: Random) {
    if (shard.length === 0) {
      throw configError('data.train', 'this peer has no training samples', 'use more samples or fewer peers');
    }
    this.#source = source;
    this.#sampleSize = sampleSize(source);
    this.#order = shard.slice();
    this.#random = random;
    this.#seed = random.fork('samples').below(2 ** 31);
    this.#position = shard.length;
    this.#batch = batch;
    this.#inputs = new Float32Array(batch * this.#sampleSize);
    this.#targets = new Float32Array(batch * source.targetSize);
  }

  /** Returns the next minibatch. Its arrays are reused, so they are only valid until the next call. */
  next(): Minibatch {
    const { train, targetSize } = this.#source;
    const inputs = this.#inputs;
    const targets = this.#targets;
    const count = this.#batch;
    const seed = mixedBits(this.#seed, this.#drawn);
    for (let row = 0; row < count; row++) {
      const index = this.#nextIndex();
      const draw = mixedBits(this.#seed, this.#drawn++);
      train.read(index, inputs, row * this.#sampleSize, draw);
      readTargets(train, index, targets, row * targetSize, draw);
    }
    return { count, inputs, targets, seed };
  }

  /** Begins a new epoch with other samples. The array is not modified. */
  drawFrom(shard: Uint32Array): void {
    this.#order = shard.slice();
    this.#position = shard.length;
  }

  /** Skips the given number of samples, as if they had been drawn. */
  advance(samples: number): void {
    this.#drawn += samples;
    for (let left = samples; left > 0;) {
      this.#startEpochIfNeeded();
      const step = Math.min(left, this.#order.length - this.#position);
      this.#position += step;
      left -= step;
    }
  }

  #nextIndex(): number {
    this.#startEpochIfNeeded();
    return this.#order[this.#position++]!;
  }

  #startEpochIfNeeded(): void {
    if (this.#position < this.#order.length) return;
    this.#random.shuffle(this.#order);
    this.#position = 0;
  }
}
