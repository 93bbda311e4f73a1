import type { Preparation } from '../preparation.ts';

/**
 * The per-channel mean and standard deviation of CIFAR-10's training pixels, on a scale of 0 to 1. All color images are
 * normalized with these values, because other photos have very similar statistics.
 */
const CIFAR10_MEAN = [0.4914, 0.4822, 0.4465];
const CIFAR10_DEVIATION = [0.247, 0.2435, 0.2616];
const CIFAR10_SHAPE = [32, 32, 3];

const GRAYSCALE = 'grayscale pixels in row-major order, from 0 (black) to 1 (white): byte / 255';
const COLOR =
  'RGB pixels in row-major order: (byte / 255 - mean) / std, ' +
  `with mean ${CIFAR10_MEAN.join(', ')} and std ${CIFAR10_DEVIATION.join(', ')}`;

/**
 * Describes how images must be normalized for a model, for users who run the model in another framework. The
 * normalization is inferred from the input shape. If the shape is ambiguous, both options are described.
 */
export function describeInput(inputShape: readonly number[]): string {
  if (inputShape.length === 3 && inputShape[2] === 3) return COLOR;
  const size = (shape: readonly number[]) => shape.reduce((product, side) => product * side, 1);
  if (size(inputShape) !== size(CIFAR10_SHAPE)) return GRAYSCALE;
  return `if trained on CIFAR-10: ${COLOR}; if trained on grayscale images: ${GRAYSCALE}`;
}

/**
 * Returns one lookup table per channel that maps a byte to its normalized value. `white` is the byte value of white.
 */
export function normalizationTables(channels: number, white: number): Float32Array[] {
  const { mean, deviation } = scalingOf(channels);
  return mean.map((middle, channel) =>
    Float32Array.from({ length: 256 }, (_, byte) => (byte / white - middle) / deviation[channel]!),
  );
}

/** Writes the pixels of one image as the values that `tables`, one per channel, have for them. */
export function writeNormalized(
  pixels: Uint8Array,
  tables: readonly Float32Array[],
  into: Float32Array,
  offset: number,
): void {
  const channels = tables.length;
  for (let channel = 0; channel < channels; channel++) {
    const table = tables[channel]!;
    for (let at = channel; at < pixels.length; at += channels) into[offset + at] = table[pixels[at]!]!;
  }
}

/** Returns the preprocessing that a model file stores for image inputs. */
export function imagePreparation(sampleShape: readonly number[], outputs: readonly string[]): Preparation {
  const [height = 1, width = 1, channels = 1] = sampleShape;
  return {
    input: { kind: 'images', shape: [height, width, channels], ...scalingOf(channels) },
    outputs: [...outputs],
  };
}

/** Returns the per-channel mean and standard deviation for normalizing pixels that range from 0 to 1. */
export function scalingOf(channels: number): { mean: number[]; deviation: number[] } {
  return channels === 1 ? { mean: [0], deviation: [1] } : { mean: CIFAR10_MEAN, deviation: CIFAR10_DEVIATION };
}
