import type { Random } from '../../../src/support/random.ts';
import { type BatchInputs, type Dataset, type Minibatch, readTargets, type Split, sampleSize } from '../dataset.ts';
import { evenSample } from './even-sample.ts';

/**
 * The whole test set, and a fixed random subset for evaluation during a run. Simulated peers share one instance. Both
 * are read lazily, so that loading them does not delay the first training step.
 */
export interface EvaluationSamples {
  readonly whole: Minibatch;
  readonly subset: Minibatch;
}

/** The number of calibration samples. With this many, batch norm statistics barely depend on which ones are drawn. */
const CALIBRATION_SAMPLES = 1024;
/** Limits `drawSamples` to 256 MiB, because the test set is in memory too. */
const MAX_DRAWN_VALUES = 2 ** 26;

/**
 * Returns training samples for calibrating batch norm statistics. One sample is drawn at random from each equal slice
 * of the data. A fixed stride could hit only one class if the classes alternate.
 */
export function calibrationSamples(dataset: Dataset, random: Random): BatchInputs {
  const { train } = dataset;
  const size = sampleSize(dataset);
  const count = Math.min(CALIBRATION_SAMPLES, train.count);
  const inputs = new Float32Array(count * size);
  for (let row = 0; row < count; row++) {
    train.read(Math.floor(((row + random.uniform()) * train.count) / count), inputs, row * size);
  }
  return { count, inputs };
}

/** Returns up to `wanted` samples from all parts of a split, in random order. */
export function drawSamples(dataset: Dataset, split: Split, wanted: number, random: Random): Minibatch {
  const count = Math.min(wanted, Math.ceil(MAX_DRAWN_VALUES / sampleSize(dataset)));
  return samplesAt(dataset, split, random.shuffle(evenSample(split.count, count)));
}

/** Shuffles the test set with `random`, and uses its first samples as the evaluation subset. */
export function evaluationSamples(dataset: Dataset, subsetSize: number, random: Random): EvaluationSamples {
  const { count } = dataset.test;
  const order = random.shuffle(Uint32Array.from({ length: count }, (_, index) => index));
  let subset: Minibatch | null = null;
  let whole: Minibatch | null = null;
  return {
    get subset() {
      subset ??= subsetSize < count ? samplesAt(dataset, dataset.test, order.subarray(0, subsetSize)) : this.whole;
      return subset;
    },
    get whole() {
      whole ??= samplesAt(dataset, dataset.test, order);
      return whole;
    },
  };
}

/** Returns a copy of the samples at the given indices. */
export function pickSamples({ count, inputs, targets }: Minibatch, places: Uint32Array): Minibatch {
  const size = inputs.length / count;
  const targetSize = targets.length / count;
  const some = {
    count: places.length,
    inputs: new Float32Array(places.length * size),
    targets: new Float32Array(places.length * targetSize),
  };
  places.forEach((place, row) => {
    some.inputs.set(inputs.subarray(place * size, (place + 1) * size), row * size);
    some.targets.set(targets.subarray(place * targetSize, (place + 1) * targetSize), row * targetSize);
  });
  return some;
}

/** Reads some samples of a split, without augmentation. */
export function samplesAt(dataset: Dataset, split: Split, indices: Uint32Array): Minibatch {
  const { targetSize } = dataset;
  const size = sampleSize(dataset);
  const inputs = new Float32Array(indices.length * size);
  const targets = new Float32Array(indices.length * targetSize);
  indices.forEach((index, row) => {
    split.read(index, inputs, row * size);
    readTargets(split, index, targets, row * targetSize);
  });
  return { count: indices.length, inputs, targets };
}
