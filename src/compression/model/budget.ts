import type { Manifest } from '../../manifest.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import { damagePruner } from '../pruners/gradients.ts';
import { quantizerOf } from '../quantizers/quantizers.ts';
import { fileGoal } from './file-goal.ts';
import type { ReplicaBudget } from './replica-compressor.ts';

/** For a loss as the goal, each student takes so many steps. */
const STUDENT_STEPS = 500;
/** A network with more multiply-adds for a sample has none unless it is asked to: they would hold up the end of a run for minutes. */
const MOST_TAUGHT = 2 ** 22;

type Compressed = Pick<Manifest, 'compression' | 'model'>;

/** What the manifest has for a shard's peer; null where it compresses nothing. Throws CONFIG_INVALID. */
export function budgetOf({ compression, model }: Compressed, shard: number): ReplicaBudget | null {
  const dealt = <T>(value: T | readonly T[]) => (Array.isArray(value) ? value[shard % value.length] : value) as T;
  const { enabled, goal, density, levels, pruner, quantizer, regularizer, coder, distillation } = compression;
  if (!enabled) return null;
  const aim = goal === undefined ? null : fileGoal(dealt(goal));
  const best = aim === null ? {} : bestMethod(model);
  const small = {
    density: dealt(density),
    levels: dealt(levels),
    pruner: dealt(pruner) ?? best.pruner,
    quantizer: dealt(quantizer) ?? best.quantizer,
    regularizer: dealt(regularizer),
    coder: dealt(coder),
  };
  const whole = { density: 1, levels: null, coder: small.coder };
  // A loss is measured against a whole network.
  if (aim !== null && 'loss' in aim) {
    const isSized = quantizerOf(small.quantizer).round === undefined;
    const steps = isSized ? (dealt(distillation) ?? usualSteps({ compression, model })) : 0;
    return { ...whole, ...aim, ...(steps > 0 && { student: { budget: small, steps } }) };
  }
  const [budget, steps] = [{ ...small, ...aim }, dealt(distillation)];
  return steps && compresses(budget) ? { ...whole, student: { budget, steps } } : budget;
}

/** Whether a replica with this budget is kept smaller than it is. */
export function compresses(budget: ReplicaBudget | null): budget is ReplicaBudget {
  if (budget === null) return false;
  const { bytes, density, levels, quantizer } = budget;
  return bytes !== undefined || density < 1 || levels !== null || quantizerOf(quantizer).round !== undefined;
}

/** The most that any peer's file may lose when it is made small in the end. */
export function mostLoss({ compression: { enabled, goal = [] } }: Pick<Manifest, 'compression'>): number {
  const aims = enabled ? [goal].flat().map(fileGoal) : [];
  return Math.max(0, ...aims.map((aim) => ('loss' in aim ? aim.loss : 0)));
}

/** What was most accurate in files of one size (docs/compression.md, What a goal chooses). On color pictures the usual method was. */
function bestMethod({ topology }: Manifest['model']): Pick<ReplicaBudget, 'pruner' | 'quantizer'> {
  const [, , channels] = modelSpecOf(topology).inputShape;
  return channels === 3 ? {} : { pruner: damagePruner.name, quantizer: 'clip-q' };
}

/** None beside peers with a size as their goal, which would be done long before. */
function usualSteps({ compression, model }: Compressed): number {
  const areAlike = [compression.goal ?? []].flat().every((goal) => 'loss' in fileGoal(goal));
  return areAlike && modelSpecOf(model.topology).multiplyAdds <= MOST_TAUGHT ? STUDENT_STEPS : 0;
}
