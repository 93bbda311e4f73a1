import { classificationFields, type Dataset, type Split } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import { imagePreparation, normalizationTables, writeNormalized } from './normalization.ts';
import { whiteLevel } from './pixel-range.ts';

/** Concatenated 8-bit images and their labels. */
export interface LabeledPixels {
  /** The file name for error messages. */
  readonly file: string;
  readonly pixels: Uint8Array;
  readonly labels: Int32Array;
}

/**
 * Builds a classification data set from 8-bit images, with the standard normalization.
 *
 * @param sampleShape [height, width] for grayscale images, or [height, width, 3] for color images
 * @param classes the class names
 * @param firstHeldOut see `Dataset`
 * @throws DATA_CORRUPT if the pixels do not span the range from black to white
 */
export function pixelDataset(
  name: string,
  sampleShape: readonly number[],
  classes: readonly string[],
  train: LabeledPixels,
  test: LabeledPixels,
  firstHeldOut?: LabeledPixels,
): Dataset {
  const white = whiteLevel({ file: train.file, pixels: [train.pixels] }, { file: test.file, pixels: [test.pixels] });
  const numbers = normalizationTables(sampleShape[2] ?? 1, white);
  const size = sampleShape.reduce((product, side) => product * side, 1);
  const splitOf = ({ pixels, labels }: LabeledPixels): Split => ({
    count: labels.length,
    labels,
    read: (index, into, offset) =>
      writeNormalized(pixels.subarray(index * size, (index + 1) * size), numbers, into, offset),
  });
  return withDigest({
    name,
    sampleShape,
    ...classificationFields(classes.length),
    preparation: imagePreparation(sampleShape, classes),
    train: splitOf(train),
    test: splitOf(test),
    ...(firstHeldOut && { firstHeldOut: splitOf(firstHeldOut) }),
  });
}
