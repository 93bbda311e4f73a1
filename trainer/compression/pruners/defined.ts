import { evenPruner, globalPruner } from '../../../src/compression/pruners/magnitude.ts';
import { type MethodSettings, tensorContext, withState } from '../../../src/methods/contexts.ts';
import type { PrunerDefinition } from '../../../src/methods/definitions.ts';
import { MethodStates } from '../../../src/methods/method-states.ts';
import { areFinite } from '../../../src/sum/fixed-point.ts';
import { countBelow } from '../../../src/support/count-below.ts';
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
          const scores = kernels.map(({ low, high }) => into.subarray(low, high));
          for (const ranked of definition.scope === 'tensor' ? scores.map((each) => [each]) : [scores])
            if (ranked.some((each) => each.some((score) => score < 0))) replaceByRanks(ranked);
        },
      };
    },
  };
}

/**
 * Pruning compares magnitudes, so signed scores become the reciprocals of their ranks. Adding a constant would also keep
 * their order, but thresholds and hysteresis are relative, and could then no longer tell close scores apart.
 */
function replaceByRanks(tensors: readonly Float32Array[]): void {
  const sorted = new Float32Array(tensors.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const scores of tensors) {
    sorted.set(scores, at);
    at += scores.length;
  }
  sorted.sort();
  for (const scores of tensors)
    for (let i = 0; i < scores.length; i++) scores[i] = 1 / (sorted.length - countBelow(sorted, scores[i]!));
}
