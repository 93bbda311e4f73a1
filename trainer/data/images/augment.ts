import { type Dataset, type Split, sampleSize } from '../dataset.ts';

/** The maximum shift in each direction, in pixels. */
const MAX_SHIFT = 4;
const SHIFTS_PER_AXIS = 2 * MAX_SHIFT + 1;

/**
 * Returns the data set with augmented training images. Each image is shifted randomly, and color images are also
 * flipped horizontally half of the time (He et al., "Deep residual learning for image recognition", 2016, section 4.2).
 * Grayscale images are not flipped, because they are often letters or digits. The padding is 0, which is black in
 * grayscale images and the mean color in color images.
 */
export function augmented(dataset: Dataset): Dataset {
  const [height = 1, width = 1, channels = 1] = dataset.sampleShape;
  const original = new Float32Array(sampleSize(dataset));
  const { train } = dataset;
  const read: Split['read'] = (index, into, offset, draw) => {
    if (draw === undefined) return train.read(index, into, offset);
    train.read(index, original, 0);
    const isFlipped = channels > 1 && draw % 2 === 1;
    const places = Math.floor(draw / 2);
    const right = (places % SHIFTS_PER_AXIS) - MAX_SHIFT;
    const down = (Math.floor(places / SHIFTS_PER_AXIS) % SHIFTS_PER_AXIS) - MAX_SHIFT;
    let to = offset;
    for (let row = 0; row < height; row++) {
      const y = row - down;
      for (let column = 0; column < width; column++) {
        const x = (isFlipped ? width - 1 - column : column) - right;
        const isInside = x >= 0 && x < width && y >= 0 && y < height;
        const from = (y * width + x) * channels;
        for (let channel = 0; channel < channels; channel++) into[to++] = isInside ? original[from + channel]! : 0;
      }
    }
  };
  return { ...dataset, train: { count: train.count, labels: train.labels, read } };
}
