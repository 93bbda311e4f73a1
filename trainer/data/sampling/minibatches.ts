import { mixedBits, type Random } from '../../../src/support/random.ts';
import { type Dataset, type Minibatch, readTargets, sampleSize } from '../dataset.ts';
import { ShuffledEpochs } from './shuffled-epochs.ts';

/** The parts of a data set that are needed to draw minibatches. */
export type Source = Pick<Dataset, 'train' | 'sampleShape' | 'targetSize'>;

/** An endless sequence of sample indices. */
export interface SampleOrder {
  next(): number;
  /** Call before `next`, with the number of samples that earlier processes have drawn. */
  skip(samples: number): void;
}

/** An endless stream of minibatches. A minibatch can span two epochs, so all minibatches have the same size. */
export class Minibatches {
  readonly #source: Source;
  readonly #sampleSize: number;
  readonly #order: SampleOrder;
  /** The seed for augmentation and dropout. */
  readonly #seed: number;
  readonly #inputs: Float32Array;
  readonly #targets: Float32Array;
  readonly #batch: number;
  #drawn = 0;

  /**
   * @param samples An order, or the indices of a shard, of which each epoch visits every one once, in a new random order.
   * @throws CONFIG_INVALID if the shard is empty
   */
  constructor(source: Source, samples: Uint32Array | SampleOrder, batch: number, random: Random) {
    this.#source = source;
    this.#sampleSize = sampleSize(source);
    this.#order = samples instanceof Uint32Array ? orderOf(new ShuffledEpochs(samples, () => random)) : samples;
    this.#seed = random.fork('samples').below(2 ** 31);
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
      const index = this.#order.next();
      const draw = mixedBits(this.#seed, this.#drawn++);
      train.read(index, inputs, row * this.#sampleSize, draw);
      readTargets(train, index, targets, row * targetSize, draw);
    }
    return { count, inputs, targets, seed };
  }

  /** Skips the given number of samples, as if they had been drawn. */
  advance(samples: number): void {
    this.#drawn += samples;
    this.#order.skip(samples);
  }
}

function orderOf(epochs: ShuffledEpochs): SampleOrder {
  let drawn = 0;
  return {
    next: () => epochs.at(Math.floor(drawn / epochs.length), drawn++ % epochs.length),
    skip(samples) {
      drawn += samples;
    },
  };
}
