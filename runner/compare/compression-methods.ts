import { requirePrunable } from '../../peer/trainer/check-manifest.ts';
import type { Scenario } from '../../scenarios/define-scenario.ts';
import { peersCounted } from '../../scenarios/manifest.ts';
import { modelOf } from '../../scenarios/model.ts';
import { MAX_LEVELS } from '../../src/compression/model/coded-tensor.ts';
import { fileGoal } from '../../src/compression/model/file-goal.ts';
import { DEFAULT_PRUNER, pruners } from '../../src/compression/pruners/pruners.ts';
import { DEFAULT_QUANTIZER, quantizers } from '../../src/compression/quantizers/quantizers.ts';
import { DEFAULT_REGULARIZER, regularizers } from '../../src/compression/regularizers/regularizers.ts';
import { codersByName } from '../../src/compression/tensor-coders/tensor-coders.ts';
import { MAX_DISTILLATION_STEPS } from '../../src/manifest.ts';
import { structures } from '../../src/models/structures.ts';
import { DEFAULT_OPTIMIZER } from '../../src/optimizers/optimizers.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { registered } from '../../src/support/registered.ts';

/** A way to keep replicas small. Those of different kinds go together. */
interface CompressionMethod {
  readonly kind: 'pruner' | 'quantizer' | 'regularizer' | 'coder' | 'distillation' | 'structure';
  apply(scenario: Scenario): Scenario;
}

/** Of the steps that a peer trains for. */
const STUDENTS_SHARE = 1 / 2;
/** The gradient of one thin kernel grows with the other: SGD diverges at the rate of a whole one. */
const THIN_RATE = 1 / 4;
/** The first row of a table has them, under the name of its pruner. */
const USUAL = [DEFAULT_QUANTIZER, DEFAULT_REGULARIZER];

const methods = new Map<string, CompressionMethod>([
  ...[...pruners.keys()].map((name) => named('pruner', name)),
  ...[...quantizers.keys()].map((name) => named('quantizer', name)),
  // Fewer bits for each weight of a network that is not pruned, as inference has them.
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
    compression: { ...compression, distillation: Math.min(MAX_DISTILLATION_STEPS, Math.ceil(STUDENTS_SHARE * steps)) },
  };
}

function structure(name: string): [string, CompressionMethod] {
  const apply = ({ training, ...scenario }: Scenario): Scenario => {
    const share = name === 'low-rank' && training.optimizer === DEFAULT_OPTIMIZER ? THIN_RATE : 1;
    return { ...scenario, structure: name, training: { ...training, learningRate: share * training.learningRate } };
  };
  return [name, { kind: 'structure', apply }];
}

/** A scenario with a method in the place of its own, or with several, such as `global+ternary`. Throws CONFIG_INVALID. */
export function withMethod(scenario: Scenario, name: string): Scenario {
  const parts = name.split('+').map((part) => registered(methods, part.trim(), '--methods'));
  const second = parts.find(({ kind }, at) => parts.findIndex((part) => part.kind === kind) < at);
  if (second !== undefined) {
    const [problem, hint] = [`${name} has more than one ${second.kind}`, 'put a comma between them, for a row each'];
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--methods', problem, hint });
  }
  const { density, levels, goal } = scenario.compression;
  if ([goal ?? []].flat().some((each) => 'loss' in fileGoal(each))) {
    const [problem, hint] = ['is a loss, for which peers try several methods', "compare at a size, such as '10 kB'"];
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'compression.goal', problem, hint });
  }
  // A goal would choose parts of its own.
  const sized = goal === undefined ? {} : { goal, quantizer: DEFAULT_QUANTIZER };
  const usual: Scenario = {
    ...scenario,
    compression: { enabled: true, density, levels, pruner: DEFAULT_PRUNER, ...sized },
  };
  return parts.reduce((changed, { apply }) => apply(changed), usual);
}

/** Throws CONFIG_INVALID where a method is unknown, or needs what the scenario's network has not. */
export async function requireSuited(scenario: Scenario, name: string, working: string): Promise<void> {
  const changed = withMethod(scenario, name);
  requirePrunable({ ...changed, model: await modelOf(changed, working) });
}

/** Names of all methods that make a difference to a scenario, the usual one first. Throws CONFIG_INVALID where that one is refused. */
export async function suitedMethods(scenario: Scenario, working: string): Promise<string[]> {
  const suited: string[] = [];
  for (const [name, { kind }] of methods) {
    if (USUAL.includes(name) || (kind === 'regularizer' && scenario.training.l1 === 0)) continue;
    try {
      await requireSuited(scenario, name, working);
      suited.push(name);
    } catch (error) {
      if (name === DEFAULT_PRUNER || !isFailure(error, 'CONFIG_INVALID')) throw error;
    }
  }
  return suited;
}
