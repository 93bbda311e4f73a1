import * as z from 'zod';
import { dimensionSchema, invalidSetting, MAX_SAMPLE_ENTRIES } from './layer.ts';

/** Height and width. A topology may give one number for both. */
export type Sides = [height: number, width: number];

export const sidesSchema = z.union(
  [dimensionSchema.transform((side): Sides => [side, side]), z.tuple([dimensionSchema, dimensionSchema])],
  `must be an integer or [height, width], between 1 and ${MAX_SAMPLE_ENTRIES}`,
);

export const paddingSchema = z.enum(['valid', 'same']).default('valid');

/** Accepts both the Keras and the TensorFlow.js spelling. */
export const formatSchema = z.enum(['channels_last', 'channelsLast'], 'must be channels_last').optional();

/** Returns the output height and width of a sliding window over an image. */
export function windowsOf(
  inputShape: readonly number[],
  size: Sides,
  { strides, padding }: { strides: Sides; padding: 'valid' | 'same' },
): number[] {
  return size.map((side, axis) => {
    const corners = padding === 'same' ? inputShape[axis]! : inputShape[axis]! - side + 1;
    if (corners < 1) {
      throw invalidSetting('padding', `must be "same", because the ${size.join('x')} window is larger than the image`);
    }
    return Math.ceil(corners / strides[axis]!);
  });
}

export function channelsOf(inputShape: readonly number[]): number {
  if (inputShape.length === 3) return inputShape[2]!;
  throw invalidSetting('input', `expected images of shape [height, width, channels], got [${inputShape}]`);
}
