import { evenPruner, globalPruner } from '../../../src/compression/pruners/magnitude.ts';
import { type MethodSettings, tensorContext, withState } from '../../../src/methods/contexts.ts';
import type { PrunerDefinition } from '../../../src/methods/definitions.ts';
import { MethodStates } from '../../../src/methods/method-states.ts';
import { areFinite } from '../../../src/sum/fixed-point.ts';
import type { Pruner } from './pruner.ts';

/** Builds a pruner from its public definition, which sees only the weight matrices. */
export function prunerFrom<State>(definition: PrunerDefinition<string, State>, settings: MethodSettings = {}): Pruner {
  return {
    name: definition.name,
    thresholds: (definition.scope === 'tensor' ? evenPruner : globalPruner).thresholds,
    ...(definition.update && { readsGradients: true }),
    createScorer({ tensors }) {
      const states = new MethodStates();
      // A run may resume with another pruner, or with edited code.
      const key = `${definition.name} ${settings.code?.sha256 ?? ''}`;
      const kernels = tensors
        .filter(({ role }) => role === 'kernel')
        .map((tensor) => ({
          low: tensor.offset,
          high: tensor.offset + tensor.size,
          slot: states.slot(`${key} ${tensor.name}`, () =>
            withState(definition, tensor.size, tensorContext(definition, settings, tensor)),
          ),
        }));
      return {
        states,
        learn(weights, gradient) {
          // A step that diverges is discarded, and must not ruin the scores either.
          if (definition.update === undefined || !areFinite(gradient)) return;
          for (const { low, high, slot } of kernels)
            definition.update(weights.subarray(low, high), gradient.subarray(low, high), slot.context);
        },
        writeScores(parameters, into) {
          for (const { low, high, slot } of kernels)
            into.set(definition.score(parameters.slice(low, high), slot.context), low);
        },
      };
    },
  };
}
