import { classesOf, type Dataset, type Split } from './dataset.ts';
import { withDigest } from './dataset-digest.ts';
import { numbersOfBytes, picturePreparation } from './input-scaling.ts';
import { whiteLevel } from './pixel-range.ts';

/** Pictures in bytes, one after the other, and the class of each. */
export interface LabeledPixels {
  /** The name that errors carry. */
  readonly file: string;
  readonly pixels: Uint8Array;
  readonly labels: Int32Array;
}

/**
 * A data set of pictures in bytes, scaled as all are.
 *
 * @param sampleShape [height, width] of grey pictures, [height, width, 3] of colored ones
 * @param classes their names
 * @throws DATA_CORRUPT where these are not bytes from black to white
 */
export function pixelDataset(
  name: string,
  sampleShape: readonly number[],
  classes: readonly string[],
  train: LabeledPixels,
  test: LabeledPixels,
): Dataset {
  const [one, other] = [train, test].map(({ file, pixels }) => ({ file, pixels: [pixels] }));
  const numbers = numbersOfBytes(sampleShape[2] ?? 1, whiteLevel(one!, other!));
  const size = sampleShape.reduce((product, side) => product * side, 1);
  const splitOf = ({ pixels, labels }: LabeledPixels): Split => ({
    count: labels.length,
    labels,
    read: (index, into, offset) => {
      const from = index * size;
      for (let at = 0; at < size; at++) into[offset + at] = numbers[at % numbers.length]![pixels[from + at]!]!;
    },
  });
  return withDigest({
    name,
    sampleShape,
    ...classesOf(classes.length),
    preparation: picturePreparation(sampleShape, classes),
    train: splitOf(train),
    test: splitOf(test),
  });
}
