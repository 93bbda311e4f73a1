import { configError } from '../../src/support/errors.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { type Dataset, sampleSize } from './dataset.ts';

/** The field and hint to report before a run, when a shape mismatch must be fixed in the model. */
export const modelAtFault = { field: 'model', hint: "match the model's input and output shapes to the data" };

export function hasMatchingShapes(topology: unknown, dataset: Dataset): boolean {
  const { outputShape } = modelSpecOf(topology);
  const classes = dataset.outputShape.at(-1)!;
  const outputs = outputShape.at(-1)!;
  // A classifier may have more outputs than the data has classes. Other tasks need an exact match.
  const isClassifier = ['classification', 'next-token'].includes(dataset.task);
  const isBinary = dataset.task === 'classification' && classes === 2 && outputs === 1;
  const outputsFit = isClassifier ? outputs >= classes || isBinary : outputs === classes;
  const positions = (shape: readonly number[]) => shape.slice(0, -1).join('x');
  const inputsFit = inputCountOf(topology) === sampleSize(dataset);
  return inputsFit && outputsFit && positions(outputShape) === positions(dataset.outputShape);
}

/** Throws CONFIG_INVALID for `field` if the model's input or output shape does not match the data set. */
export function requireMatchingShapes(
  topology: unknown,
  dataset: Dataset,
  { field, hint }: { field: string; hint: string },
): void {
  if (hasMatchingShapes(topology, dataset)) return;
  const problem =
    `the ${dataset.name} data needs ${sampleSize(dataset)} inputs and ${dataset.outputShape.join('x')} outputs, ` +
    `but the model has ${inputCountOf(topology)} inputs and ${modelSpecOf(topology).outputShape.join('x')} outputs`;
  throw configError(field, problem, hint);
}

export function inputCountOf(topology: unknown): number {
  return sampleSize({ sampleShape: modelSpecOf(topology).inputShape });
}
