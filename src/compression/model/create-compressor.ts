import type { Layout } from '../../models/layout.ts';
import { penalise, regulariserOf } from '../regularizers/regularizers.ts';
import { compresses } from './budget.ts';
import { SmallReplica } from './compressed-model.ts';
import type { ReplicaBudget, ReplicaCompressor } from './replica-compressor.ts';

/** The compressor for a budget; null keeps every parameter as it is. */
export function createCompressor(layout: Layout, budget: ReplicaBudget | null): ReplicaCompressor {
  return compresses(budget) ? new SmallReplica(layout, budget) : wholeReplica(layout, budget);
}

function wholeReplica(layout: Layout, budget: ReplicaBudget | null): ReplicaCompressor {
  const regulariser = regulariserOf(budget?.student?.budget.regulariser);
  return {
    coder: budget?.coder,
    loss: budget?.loss,
    student: budget?.student,
    disturb: () => {},
    learn: () => {},
    penalise: (gradient, weights, factor) => penalise(regulariser, gradient, weights, { layout, factor }),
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
