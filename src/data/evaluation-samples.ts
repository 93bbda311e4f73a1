import type { Random } from '../support/random.ts';
import { type Dataset, type Minibatch, readTargets, sampleSize } from './dataset.ts';

/**
 * The whole test set, and a fixed random part of it that stands in while a run goes on. Peers of a simulation share it. Each is read when it is
 * first asked for: nobody has to wait for it before the first step.
 */
export interface EvaluationSamples {
  readonly whole: Minibatch;
  readonly standIn: Minibatch;
}

/** Enough that two such sets would give a batch norm nearly the same. */
const MEASURED = 1024;

/**
 * Samples of the training set, from every part of it, on which a network's statistics are measured. Random within their parts, so that
 * they are not all of one class where classes take turns.
 */
export function measuringSamples(dataset: Dataset, random: Random): Pick<Minibatch, 'count' | 'inputs'> {
  const { measured: train = dataset.train } = dataset;
  const size = sampleSize(dataset);
  const count = Math.min(MEASURED, train.count);
  const inputs = new Float32Array(count * size);
  for (let row = 0; row < count; row++) {
    train.read(Math.floor(((row + random.uniform()) * train.count) / count), inputs, row * size);
  }
  return { count, inputs };
}

/** Takes the test set in an order drawn from `random`, so that the stand-in samples are its beginning. */
export function evaluationSamples(dataset: Dataset, standInCount: number, random: Random): EvaluationSamples {
  const { count } = dataset.test;
  const order = random.shuffle(Uint32Array.from({ length: count }, (_, index) => index));
  let standIn: Minibatch | null = null;
  let whole: Minibatch | null = null;
  return {
    get standIn() {
      standIn ??= standInCount < count ? testSamples(dataset, order.subarray(0, standInCount)) : this.whole;
      return standIn;
    },
    get whole() {
      whole ??= testSamples(dataset, order);
      return whole;
    },
  };
}

/** Some of the samples, by their places. */
export function pickSamples({ count, inputs, targets }: Minibatch, places: Uint32Array): Minibatch {
  const [size, targetSize] = [inputs.length / count, targets.length / count];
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

export function testSamples(dataset: Dataset, indices: Uint32Array): Minibatch {
  const { test, targetSize } = dataset;
  const size = sampleSize(dataset);
  const inputs = new Float32Array(indices.length * size);
  const targets = new Float32Array(indices.length * targetSize);
  indices.forEach((index, row) => {
    test.read(index, inputs, row * size);
    readTargets(test, index, targets, row * targetSize);
  });
  return { count: indices.length, inputs, targets };
}
