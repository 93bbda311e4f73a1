import type { NumbersPreparation } from '../../data/arrays/numbers-preparation.ts';
import { WHITE } from '../../data/images/raster.ts';
import type { Preparation } from '../../data/preparation.ts';
import { BATCH, type Dimensions, type Graph, type Value } from './graph.ts';
import type { NetworkInput } from './network.ts';
import { missingIn, standardized, zeroWhere } from './standardize.ts';
import { addTableInputs, describeTableInputs } from './table-inputs.ts';

type Input = Preparation['input'];
type ImageInput = Extract<Input, { kind: 'images' }>;

/**
 * Declares inputs for raw values, and preprocesses them as in training.
 *
 * @param sampleShape The shape that the first layer takes. Only the length of a text may be a name.
 */
export function addInputs(graph: Graph, input: Input, sampleShape: Dimensions): NetworkInput {
  if (input.kind === 'text') return { value: graph.input('tokens', 'INT64', [BATCH, ...sampleShape]), type: 'INT64' };
  return { value: graph.reshape(addFeatures(graph, input), [0, ...(sampleShape as number[])]), type: 'FLOAT' };
}

function addFeatures(graph: Graph, input: Exclude<Input, { kind: 'text' }>): Value {
  if (input.kind === 'table') return addTableInputs(graph, input);
  return input.kind === 'images' ? addPixels(graph, input) : addNumbers(graph, input);
}

function addPixels(graph: Graph, { shape, mean, deviation }: ImageInput): Value {
  const inBytes = (name: string, fractions: readonly number[]) =>
    graph.initializer(
      name,
      'FLOAT',
      fractions.map((fraction) => WHITE * fraction),
    );
  const pixels = graph.cast(graph.input('pixels', 'UINT8', [BATCH, ...shape]), 'FLOAT');
  const centered = graph.op('Sub', [pixels, inBytes('input/mean', mean)]);
  return graph.op('Div', [centered, inBytes('input/deviation', deviation)]);
}

function addNumbers(graph: Graph, { shape, mean, deviation }: NumbersPreparation): Value {
  const values = graph.input('values', 'DOUBLE', [BATCH, ...shape]);
  return zeroWhere(graph, missingIn(graph, values), standardized(graph, values, mean, deviation));
}

/** Says what the caller has to do before the graph takes over. */
export function describeInputs(input: Input, context: number): string {
  switch (input.kind) {
    case 'text':
      return `the IDs of the last tokens, up to ${context}; if the length is fixed, pad the end with zeros`;
    case 'table':
      return describeTableInputs(input);
    case 'numbers':
      return 'unscaled numbers, with NaN for missing values';
    case 'images':
      return describePixels(input);
  }
}

function describePixels({ shape: [height, width, channels], background = WHITE, bitDepth = 16 }: ImageInput): string {
  return (
    `${channels === 1 ? 'grayscale' : 'RGB'} bytes from 0 (black) to ${WHITE} (white); ` +
    `rotate the image as its EXIF data say, put transparent pixels on gray level ${background}, ` +
    `scale 16-bit samples so that ${2 ** bitDepth - 1} is white, ` +
    `and stretch it to width ${width} and height ${height} with antialiased bilinear interpolation`
  );
}
