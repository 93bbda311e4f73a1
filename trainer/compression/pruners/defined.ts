import { evenPruner, globalPruner } from '../../../src/compression/pruners/magnitude.ts';
import { type MethodSettings, tensorContext, withState } from '../../../src/methods/contexts.ts';
import type { PrunerDefinition } from '../../../src/methods/definitions.ts';
import { areFinite } from '../../../src/sum/fixed-point.ts';
import type { Pruner } from './pruner.ts';

/** Builds a pruner from its public definition, which sees only the weight matrices. */
export function prunerFrom<State>(definition: PrunerDefinition<string, State>, settings: MethodSettings = {}): Pruner {
  return {
    name: definition.name,
    thresholds: (definition.scope === 'tensor' ? evenPruner : globalPruner).thresholds,
    ...(definition.update && { readsGradients: true }),
    createScorer({ tensors }) {
      const kernels = tensors
        .filter(({ role }) => role === 'kernel')
        .map((tensor) => ({
          low: tensor.offset,
          high: tensor.offset + tensor.size,
          context: withState(definition, tensor.size, tensorContext(definition, settings, tensor)),
        }));
      return {
        learn(weights, gradient) {
          // A step that diverges is discarded, and must not ruin the scores either.
          if (definition.update === undefined || !areFinite(gradient)) return;
          for (const { low, high, context } of kernels)
            definition.update(weights.subarray(low, high), gradient.subarray(low, high), context);
        },
        writeScores(parameters, into) {
          for (const { low, high, context } of kernels)
            into.set(definition.score(parameters.slice(low, high), context), low);
        },
      };
    },
  };
}
