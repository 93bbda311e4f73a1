import { quantizerOf } from '../../../src/compression/quantizers/quantizers.ts';
import { isCustomName, plainName } from '../../../src/methods/defined-methods.ts';
import type { Manifest } from '../../manifest.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import { type Regularizer, regularizerOf } from '../../optimizers/regularizers.ts';
import { damagePruner } from '../pruners/gradients.ts';
import { prunerOf } from '../pruners/pruners.ts';
import { fileGoal } from './file-goal.ts';
import type { CompressionBudget } from './model-compressor.ts';

/** The default number of distillation steps per student when the goal is an allowed drop in score. */
const STUDENT_STEPS = 500;
/** Distillation is off by default above this many multiply-adds per sample, because it would add minutes to the run. */
const MAX_DISTILLED_MULTIPLY_ADDS = 2 ** 22;

type Compressed = Pick<Manifest, 'compression' | 'model'> & Partial<Pick<Manifest, 'code' | 'seed' | 'data'>>;

/** Returns the budget for the peer that trains `shard`, or null if compression is disabled. Throws CONFIG_INVALID. */
export function budgetOf(manifest: Compressed, shard: number): CompressionBudget | null {
  const { compression, model, code, seed } = manifest;
  const forShard = <T>(value: T | readonly T[]) => (Array.isArray(value) ? value[shard % value.length] : value) as T;
  const { enabled, goal, density, levels, pruner, quantizer, regularizer, coder, distillation } = compression;
  if (!enabled) return null;
  const aim = goal === undefined ? null : fileGoal(forShard(goal));
  const best = aim === null ? {} : bestMethod(model);
  const small = {
    density: forShard(density),
    levels: forShard(levels),
    pruner: forShard(pruner) ?? best.pruner,
    quantizer: forShard(quantizer) ?? best.quantizer,
    regularizer: forShard(regularizer),
    coder: forShard(coder),
    ...(code && { methods: { code, seed, parameters: compression.parameters } }),
  };
  const whole = { density: 1, levels: null, coder: small.coder };
  // The allowed drop is measured against the uncompressed model, so train without compression.
  if (aim !== null && 'loss' in aim) {
    const isSized = quantizerOf(small.quantizer).round === undefined;
    const steps = isSized ? (forShard(distillation) ?? defaultSteps(manifest)) : 0;
    return { ...whole, ...aim, ...(steps > 0 && { student: { budget: small, steps } }) };
  }
  const budget = { ...small, ...aim };
  const steps = forShard(distillation);
  return steps && compresses(budget) ? { ...whole, student: { budget, steps } } : budget;
}

/** Returns the sparsity penalty of a peer's training. A teacher is trained with that of its student. */
export function regularizerFor(budget: CompressionBudget | null): Regularizer {
  return regularizerOf((budget?.student?.budget ?? budget)?.regularizer);
}

/** Names the pruner or the quantizer that needs all weights or gradients in host memory in every step. Null if neither does. */
export function hostOnlyMethod(budget: CompressionBudget | null): string | null {
  if (!compresses(budget)) return null;
  const [pruner, quantizer] = [prunerOf(budget.pruner, budget.methods), quantizerOf(budget.quantizer)];
  if (pruner.readsGradients && (budget.density < 1 || budget.bytes !== undefined)) return `the pruner ${pruner.name}`;
  const needsWeights = quantizer.createLearned !== undefined || quantizer.sharesWindows === true;
  const isOnHost = quantizer.round !== undefined || (needsWeights && budget.levels !== null);
  return isOnHost ? `the quantizer ${quantizer.name}` : null;
}

/** Returns whether the budget prunes or quantizes the model during training. */
export function compresses(budget: CompressionBudget | null): budget is CompressionBudget {
  if (budget === null) return false;
  const { bytes, density, levels, quantizer } = budget;
  return bytes !== undefined || density < 1 || levels !== null || quantizerOf(quantizer).round !== undefined;
}

/** Names the kind of replica that a budget gives, or returns null for a dense one. */
export function describeBudget(budget: CompressionBudget | null): string | null {
  if (budget?.loss !== undefined) return `allowed loss ${budget.loss}`;
  const final = budget?.student?.budget ?? budget;
  if (!compresses(final)) return null;
  const { bytes, density, levels, pruner = '', quantizer = '' } = final;
  const ownPruner = isCustomName(pruner) && plainName(pruner);
  const parts =
    bytes === undefined
      ? [density < 1 && `density ${density}`, ownPruner, levels && `${levels} levels`, plainName(quantizer)]
      : [`${bytes} bytes`, ownPruner];
  return parts.filter(Boolean).join(', ');
}

/** Returns the `describeBudget` of each peer. */
export function kindsOfReplica(manifest: Compressed & Pick<Manifest, 'peers'>): (string | null)[] {
  return Array.from({ length: manifest.peers }, (_, shard) => describeBudget(budgetOf(manifest, shard)));
}

/** Returns the largest drop in score that any peer's goal allows. */
export function maxAllowedLoss({ compression: { enabled, goal = [] } }: Pick<Manifest, 'compression'>): number {
  const aims = enabled ? [goal].flat().map(fileGoal) : [];
  return Math.max(0, ...aims.map((aim) => ('loss' in aim ? aim.loss : 0)));
}

/**
 * Returns the pruner and quantizer that were most accurate at equal file size (docs/guides/compression.md). For color images
 * the defaults were best, so the result is empty.
 */
function bestMethod({ topology }: Manifest['model']): Pick<CompressionBudget, 'pruner' | 'quantizer'> {
  const [, , channels] = modelSpecOf(topology).inputShape;
  return channels === 3 ? {} : { pruner: damagePruner.name, quantizer: 'clip-q' };
}

/**
 * Returns the default number of distillation steps. It is 0 for a large model, and also if any peer has a size goal,
 * because that peer would finish much earlier than the others. With private data, a student would be trained and
 * scored on one site, and could forget the others unnoticed.
 */
function defaultSteps({ compression, model, data }: Compressed): number {
  if (data?.shards === 'own') return 0;
  const areAlike = [compression.goal ?? []].flat().every((goal) => 'loss' in fileGoal(goal));
  return areAlike && modelSpecOf(model.topology).multiplyAdds <= MAX_DISTILLED_MULTIPLY_ADDS ? STUDENT_STEPS : 0;
}
