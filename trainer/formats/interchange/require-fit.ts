import { MurmurError } from '../../../src/support/errors.ts';
import { inputsOf } from '../../data/tables/table-samples.ts';
import { tokenizerOf } from '../../data/text/tokens.ts';
import { elementCount } from '../../models/layers/layer.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import type { Container } from '../mur/container.ts';
import type { Usage } from '../mur/usage.ts';

/** Throws FILE_INVALID if the preprocessing stored in a model file does not match the model's shapes. */
export function requireFit({ model }: Pick<Container, 'model'>, { preparation: { input } }: Usage): void {
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  const requireEqual = (declared: number, actual: number, what: string) => {
    if (declared === actual) return;
    const problem = `the file declares ${declared} ${what}, but its model has ${actual}`;
    const hint = 'use an unmodified model file from the run';
    throw new MurmurError({ code: 'FILE_INVALID', file: model.name, field: 'usage', problem, hint });
  };
  if (input.kind === 'text') requireEqual(tokenizerOf(input.tokens).vocabulary, outputShape.at(-1)!, 'tokens');
  else if (input.kind === 'table') requireEqual(inputsOf(input), elementCount(inputShape), 'inputs');
  else {
    requireEqual(elementCount(input.shape), elementCount(inputShape), 'inputs');
    for (const { length } of [input.mean, input.deviation]) {
      if (length > 1) requireEqual(length, input.shape.at(-1)!, 'channels or columns');
    }
  }
}
