import type { Preparation } from './preparation.ts';

/**
 * Mean and standard deviation of each channel over CIFAR-10's training pixels, as shares of 255: computed from the files. All colored
 * pictures are scaled by them: those of photos hardly differ.
 */
const CIFAR10_MEAN = [0.4914, 0.4822, 0.4465];
const CIFAR10_DEVIATION = [0.247, 0.2435, 0.2616];
const CIFAR10_SHAPE = [32, 32, 3];

const GREY = 'grey levels row after row, from 0 (black) to 1 (white): byte / 255';
const COLOR =
  'red, green and blue of each pixel, row after row: (byte / 255 - mean) / deviation, ' +
  `mean ${CIFAR10_MEAN.join(', ')}, deviation ${CIFAR10_DEVIATION.join(', ')}`;

/**
 * In words for whoever feeds a model elsewhere: the numbers that it was trained on pictures with. The shape of a sample tells them;
 * where it fits two, both are told.
 */
export function describeInput(inputShape: readonly number[]): string {
  if (inputShape.length === 3 && inputShape[2] === 3) return COLOR;
  const size = (shape: readonly number[]) => shape.reduce((product, side) => product * side, 1);
  if (size(inputShape) !== size(CIFAR10_SHAPE)) return GREY;
  return `trained on CIFAR-10: ${COLOR}; trained on grey pictures: ${GREY}`;
}

/** By channel, what a network gets for each byte of a picture where `white` stands for white. */
export function numbersOfBytes(channels: number, white: number): Float32Array[] {
  const { mean, deviation } = scalingOf(channels);
  return mean.map((middle, channel) =>
    Float32Array.from({ length: 256 }, (_, byte) => (byte / white - middle) / deviation[channel]!),
  );
}

/** What is needed to feed a network another picture. */
export function picturePreparation(sampleShape: readonly number[], outputs: readonly string[]): Preparation {
  const [height = 1, width = 1, channels = 1] = sampleShape;
  return {
    input: { kind: 'pictures', shape: [height, width, channels], ...scalingOf(channels) },
    outputs: [...outputs],
  };
}

/** What is taken from each channel, as a share of white, and what the rest is divided by. */
export function scalingOf(channels: number): { mean: number[]; deviation: number[] } {
  return channels === 1 ? { mean: [0], deviation: [1] } : { mean: CIFAR10_MEAN, deviation: CIFAR10_DEVIATION };
}
