import type { ConversionCall, Shape } from './conversion.ts';

/** Returns the attributes of a convolution or pooling whose window has the given height and width. */
export function windowAttributes(size: Shape, { config, inputShape, outputShape }: ConversionCall) {
  const strides = config['strides'] as number[];
  return { kernel_shape: size, strides, pads: padsOf(overhangs(size, strides, inputShape, outputShape)) };
}

/** Returns how far the last window reaches beyond the image, in height and width. It is negative if it ends before. */
export function overhangs(size: Shape, strides: Shape, image: Shape, windows: Shape): number[] {
  return size.map((side, axis) => (windows[axis]! - 1) * strides[axis]! + side - image[axis]!);
}

/** Divides the padding as TensorFlow does, with the odd row or column at the end. */
export function padsOf(overhangs: readonly number[]): number[] {
  const halves = overhangs.map((overhang) => Math.max(0, overhang) / 2);
  return [...halves.map(Math.floor), ...halves.map(Math.ceil)];
}
