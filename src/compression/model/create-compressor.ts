import type { Layout } from '../../models/layout.ts';
import { penalize, regularizerOf } from '../regularizers/regularizers.ts';
import { compresses } from './budget.ts';
import { CompressedModel } from './compressed-model.ts';
import type { CompressionBudget, ReplicaCompressor } from './replica-compressor.ts';

/** Creates the compressor for a budget. A null budget gives one that leaves the weights unchanged. */
export function createCompressor(layout: Layout, budget: CompressionBudget | null): ReplicaCompressor {
  return compresses(budget) ? new CompressedModel(layout, budget) : identityCompressor(layout, budget);
}

function identityCompressor(layout: Layout, budget: CompressionBudget | null): ReplicaCompressor {
  const regularizer = regularizerOf(budget?.student?.budget.regularizer);
  return {
    coder: budget?.coder,
    loss: budget?.loss,
    student: budget?.student,
    disturb: () => {},
    learn: () => {},
    penalize: (gradient, weights, factor) => penalize(regularizer, gradient, weights, { layout, factor }),
    observe: async () => {},
    isDue: () => false,
    renew: () => {},
    compress: (parameters, into) => into.set(parameters),
    kept: () => null,
    learning: () => null,
    learningMask: () => null,
    tensors: (parameters) => layout.tensors.map(({ offset, size }) => parameters.slice(offset, offset + size)),
  };
}
