/** What the tests of docs/guides/onnx.md share. */
import { readFileSync } from 'node:fs';
import { encode } from 'fast-png';
import { expect } from 'vitest';
import { imagePreparation } from '../../../trainer/data/images/normalization.ts';
import type { Container } from '../../../trainer/formats/mur/container.ts';
import type { PredictedRow } from '../../../trainer/inference/prediction.ts';
import { chain, layer } from '../../support/layer-examples.ts';
import { quantized, randomModel } from './models.ts';

const [HEIGHT, WIDTH] = [12, 16];

export function codeOfGuide(language: string): string[] {
  const page = readFileSync(new URL('../../../docs/guides/onnx.md', import.meta.url), 'utf8');
  return [...page.matchAll(/^```(\w*)\n(.*?)^```/gms)].flatMap(([, own, code]) => (own === language ? [code!] : []));
}

export function imageClassifier(channels: number): Container {
  const shape = [HEIGHT, WIDTH, channels];
  const preparation = imagePreparation(shape, ['cat', 'dog', 'owl']);
  const topology = chain(shape, layer('Flatten'), layer('Dense', { units: 3 }));
  return quantized(randomModel(topology, { task: 'classification', preparation }), { density: 0.5 });
}

/** Returns an image that is `scale` times as high and wide as the classifier's input. */
export function colorPng(scale: number): Uint8Array {
  const data = Uint8Array.from({ length: 3 * HEIGHT * WIDTH * scale ** 2 }, (_, at) => (at * 89) % 251);
  return encode({ width: scale * WIDTH, height: scale * HEIGHT, channels: 3, data });
}

/** The guide prints a class and its probability. Resizing and the conversion to gray may round a pixel differently. */
export function expectAnswer(printed: string, { prediction }: PredictedRow): void {
  const [name, probability] = printed.split(' ');
  expect(prediction).toMatchObject({ class: name, certainty: expect.closeTo(Number(probability), 2) });
}
