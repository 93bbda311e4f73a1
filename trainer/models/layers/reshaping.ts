import * as z from 'zod';
import { dimensionSchema, elementCount, type Layer, shapeSchema } from './layer.ts';
import { channelsOf, formatSchema } from './windows.ts';

export const flatten: Layer = {
  prefix: 'flatten',
  reshapes: true,
  specify(config, inputShape) {
    z.object({ data_format: formatSchema }).parse(config);
    return { config: {}, outputShape: [elementCount(inputShape)], variables: [] };
  },
  call: ([x], { core }) => core.reshape(x!, [x!.shape[0]!, -1]),
};

/** One dimension may be -1 or null, in which case it is inferred from the others. */
const openSide = z
  .literal(-1)
  .or(z.null())
  .transform(() => null);

export const reshape: Layer = {
  prefix: 'reshape',
  reshapes: true,
  specify(config, inputShape) {
    const entries = elementCount(inputShape);
    const given = z.array(dimensionSchema.or(openSide)).max(8);
    const closed = given.transform((shape) => {
      const rest = entries / elementCount(shape.map((side) => side ?? 1));
      return shape.filter((side) => side === null).length === 1 ? shape.map((side) => side ?? rest) : shape;
    });
    const holding = shapeSchema.refine((shape) => elementCount(shape) === entries, `must have ${entries} elements`);
    const { target_shape } = z.object({ target_shape: closed.pipe(holding) }).parse(config);
    return { config: { target_shape }, outputShape: target_shape, variables: [] };
  },
  call: ([x], { core, config }) => core.reshape(x!, [x!.shape[0]!, ...(config['target_shape'] as number[])]),
};

const margin = z.int().min(0).max(1024);
const margins = z.tuple([margin, margin]);
const paddingSchema = z.object({
  data_format: formatSchema,
  padding: z
    .union([
      margin.transform((all) => [
        [all, all],
        [all, all],
      ]),
      margins.transform(([rows, columns]) => [
        [rows, rows],
        [columns, columns],
      ]),
      z.tuple([margins, margins]),
    ])
    .default([
      [1, 1],
      [1, 1],
    ]),
});

/** Pads an image with rows and columns of zeros. */
export const zeroPadding: Layer = {
  prefix: 'zero_padding2d',
  specify(config, inputShape) {
    const { padding } = paddingSchema.parse(config);
    const channels = channelsOf(inputShape);
    const sides = padding.map(([before, after], axis) => inputShape[axis]! + before! + after!);
    return { config: { padding }, outputShape: [...sides, channels], variables: [] };
  },
  call: ([x], { core, config }) =>
    core.pad(x!, [[0, 0], ...(config['padding'] as [number, number][]), [0, 0]] as [number, number][]),
};
