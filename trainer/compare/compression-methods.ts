import { MAX_LEVELS } from '../../src/compression/coded-tensor.ts';
import { DEFAULT_QUANTIZER, quantizers } from '../../src/compression/quantizers/quantizers.ts';
import { codersByName } from '../../src/compression/tensor-coders/tensor-coders.ts';
import { configError, isFailure } from '../../src/support/errors.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import { fileGoal } from '../compression/model/file-goal.ts';
import { DEFAULT_PRUNER, pruners } from '../compression/pruners/pruners.ts';
import { requirePrunable } from '../learner/check-manifest.ts';
import { MAX_DISTILLATION_STEPS } from '../manifest.ts';
import { structures } from '../models/structures.ts';
import { DEFAULT_OPTIMIZER } from '../optimizers/optimizers.ts';
import { DEFAULT_REGULARIZER, regularizers } from '../optimizers/regularizers.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { peersCounted } from '../resolver/manifest.ts';
import { modelOf } from '../resolver/model.ts';

/** A model compression method. Methods of different kinds can be combined. */
interface CompressionMethod {
  readonly kind: 'pruner' | 'quantizer' | 'regularizer' | 'coder' | 'distillation' | 'structure';
  apply(scenario: Scenario): Scenario;
}

/** The fraction of a peer's training steps used for distillation. */
const DISTILLATION_SHARE = 1 / 2;
/**
 * The learning rate multiplier for low-rank layers. Each factor's gradient grows with the other factor, so SGD diverges
 * at the full rate.
 */
const LOW_RANK_RATE_FACTOR = 1 / 4;
/** These defaults get no row of their own, because the default pruner's row already uses them. */
const DEFAULT_PARTS = [DEFAULT_QUANTIZER, DEFAULT_REGULARIZER];

const methods = new Map<string, CompressionMethod>([
  ...[...pruners.keys()].map((name) => named('pruner', name)),
  ...[...quantizers.keys()].map((name) => named('quantizer', name)),
  // Plain quantization without pruning, as is common for inference.
  named('quantizer', '8-bit', { quantizer: 'uniform', density: 1, levels: MAX_LEVELS }),
  named('quantizer', '16-bit', { density: 1 }),
  ...[...regularizers.keys()].map((name) => named('regularizer', name)),
  ['distillation', { kind: 'distillation', apply: withStudent }],
  ...[...structures.keys()].map(structure),
  ...[...codersByName.keys()].map((name) => named('coder', name)),
]);

function named(
  kind: CompressionMethod['kind'],
  name: string,
  more: Partial<Scenario['compression']> = {},
): [string, CompressionMethod] {
  return [
    name,
    { kind, apply: (given) => ({ ...given, compression: { ...given.compression, [kind]: name, ...more } }) },
  ];
}

function withStudent(scenario: Scenario): Scenario {
  const { limits, peers, training, compression } = scenario;
  const steps = (peersCounted(scenario) * limits.samples) / (peers * training.batchSize);
  return {
    ...scenario,
    compression: {
      ...compression,
      distillation: Math.min(MAX_DISTILLATION_STEPS, Math.ceil(DISTILLATION_SHARE * steps)),
    },
  };
}

function structure(name: string): [string, CompressionMethod] {
  const apply = ({ training, ...scenario }: Scenario): Scenario => {
    const share = name === 'low-rank' && training.optimizer === DEFAULT_OPTIMIZER ? LOW_RANK_RATE_FACTOR : 1;
    return { ...scenario, structure: name, training: { ...training, learningRate: share * training.learningRate } };
  };
  return [name, { kind: 'structure', apply }];
}

/**
 * Replaces a scenario's compression with a method, or a combination such as `global+ternary`. Throws CONFIG_INVALID.
 */
export function withMethod(scenario: Scenario, name: string): Scenario {
  const parts = name.split('+').map((part) => lookUpRegistered(methods, part.trim(), '--methods'));
  const second = parts.find(({ kind }, at) => parts.findIndex((part) => part.kind === kind) < at);
  if (second !== undefined) {
    const problem = `${name} has more than one ${second.kind}`;
    const hint = 'separate them with a comma to compare them';
    throw configError('--methods', problem, hint);
  }
  const { density, levels, goal } = scenario.compression;
  if ([goal ?? []].flat().some((each) => 'loss' in fileGoal(each))) {
    const problem = 'cannot be a tolerated loss here, because peers would then choose the method themselves';
    const hint = "use a file size, such as '10 kB'";
    throw configError('compression.goal', problem, hint);
  }
  // Fix the quantizer, or the goal would select its own.
  const sized = goal === undefined ? {} : { goal, quantizer: DEFAULT_QUANTIZER };
  const usual: Scenario = {
    ...scenario,
    compression: { enabled: true, density, levels, pruner: DEFAULT_PRUNER, ...sized },
  };
  return parts.reduce((changed, { apply }) => apply(changed), usual);
}

/** Throws CONFIG_INVALID if a method is unknown or does not apply to the scenario's model. */
export async function requireSuited(scenario: Scenario, name: string, working: string): Promise<void> {
  const changed = withMethod(scenario, name);
  requirePrunable({ ...changed, model: await modelOf(changed, working) });
}

/** The methods that apply to a scenario, default first. Throws CONFIG_INVALID if the default does not apply. */
export async function suitedMethods(scenario: Scenario, working: string): Promise<string[]> {
  const suited: string[] = [];
  for (const [name, { kind }] of methods) {
    if (DEFAULT_PARTS.includes(name) || (kind === 'regularizer' && scenario.training.l1 === 0)) continue;
    try {
      await requireSuited(scenario, name, working);
      suited.push(name);
    } catch (error) {
      if (name === DEFAULT_PRUNER || !isFailure(error, 'CONFIG_INVALID')) throw error;
    }
  }
  return suited;
}
