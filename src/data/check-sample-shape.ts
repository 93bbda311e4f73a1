import { modelSpecOf } from '../models/model-spec.ts';
import { MurmurError } from '../support/errors.ts';
import { type Dataset, sampleSize } from './dataset.ts';

/** Before a run the data are as they are. */
export const modelAtFault = { field: 'model', hint: 'give its first layer the shape of a sample' };

/** Throws CONFIG_INVALID, of `field`, where the data are not what the model takes. */
export function requireFit(
  topology: unknown,
  dataset: Dataset,
  { field, hint }: { field: string; hint: string },
): void {
  const { inputShape, outputShape } = modelSpecOf(topology);
  const taken = inputShape.reduce((product, side) => product * side, 1);
  const given = sampleSize(dataset);
  const [classes, outputs] = [dataset.outputShape.at(-1)!, outputShape.at(-1)!];
  // A network may know more classes than the data have; of numbers and labels it must give as many as there are.
  const knows = ['classification', 'next-token'].includes(dataset.task) ? outputs >= classes : outputs === classes;
  const places = (shape: readonly number[]) => shape.slice(0, -1).join('x');
  if (taken === given && knows && places(outputShape) === places(dataset.outputShape)) return;
  const problem = `${dataset.name} has samples of ${given} numbers in ${classes} classes, the model takes ${taken} and knows ${outputs}`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}
