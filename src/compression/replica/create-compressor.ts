import type { Manifest } from '../../manifest.ts';
import type { Layout } from '../../models/layout.ts';
import { MurmurError } from '../../support/errors.ts';
import { quantiserOf } from '../quantisers/quantisers.ts';
import { penalise, regulariserOf } from '../regularisers/regularisers.ts';
import { fileGoal } from './file-goal.ts';
import type { ReplicaBudget, ReplicaCompressor } from './replica-compressor.ts';
import { SmallReplica } from './small-replica.ts';

/** What the manifest has for a shard's peer; null where it compresses nothing. Throws CONFIG_INVALID. */
export function budgetOf({ compression }: Pick<Manifest, 'compression'>, shard: number): ReplicaBudget | null {
  const dealt = <T>(value: T | readonly T[]) => (Array.isArray(value) ? value[shard % value.length] : value) as T;
  const { enabled, goal, density, levels, pruner, quantiser, regulariser, coder } = compression;
  if (!enabled) return null;
  const aim = goal === undefined ? null : fileGoal(dealt(goal));
  const steps = dealt(compression.distillation);
  if (steps && aim !== null && 'loss' in aim) {
    const [problem, hint] = ['does not go with a loss as the goal', "give a size such as '50 kB', or a density"];
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'compression.distillation', problem, hint });
  }
  // A loss is measured on a whole network.
  if (aim !== null && 'loss' in aim) return { density: 1, levels: null, loss: aim.loss, coder: dealt(coder) };
  const budget = {
    ...aim,
    density: dealt(density),
    levels: dealt(levels),
    pruner: dealt(pruner),
    quantiser: dealt(quantiser),
    regulariser: dealt(regulariser),
    coder: dealt(coder),
  };
  if (!steps || !compresses(budget)) return budget;
  return { density: 1, levels: null, coder: budget.coder, student: { budget, steps } };
}

/** Whether a replica with this budget is kept smaller than it is. */
export function compresses(budget: ReplicaBudget | null): budget is ReplicaBudget {
  if (budget === null) return false;
  const { bytes, density, levels, quantiser } = budget;
  return bytes !== undefined || density < 1 || levels !== null || quantiserOf(quantiser).round !== undefined;
}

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
