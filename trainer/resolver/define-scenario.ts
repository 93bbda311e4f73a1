import type * as z from 'zod';
import { requireOwnSettings } from '../../peer/strategies/exchange-settings.ts';
import { check, isSection } from '../../src/config/check.ts';
import type { PrunerDefinition, QuantizerDefinition, StrategyDefinition } from '../../src/methods/definitions.ts';
import { configError } from '../../src/support/errors.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { requireKnownParts } from '../learner/check-manifest.ts';
import type { TaskName } from '../tasks/task.ts';
import { requireCompressionParameters, withMethodNames } from './define-methods.ts';
import { type ModelSource, scenarioSchema } from './schema.ts';
import { withDefaultModel, withTrainingDefaults } from './training-defaults.ts';

type ScenarioInput = z.input<typeof scenarioSchema>;
type Section<Name extends keyof ScenarioInput> = NonNullable<ScenarioInput[Name]>;
type PerPeer<T> = T | T[];
type WidenedField = 'model' | 'task' | 'exchange' | 'compression' | 'limits';

/** A scenario as a script writes it. */
export type ScenarioDefinition = Omit<ScenarioInput, WidenedField> & {
  readonly compression?: Omit<Section<'compression'>, 'pruner' | 'quantizer'> & {
    readonly pruner?: PerPeer<string | PrunerDefinition> | undefined;
    readonly quantizer?: PerPeer<string | QuantizerDefinition> | undefined;
  };
  /** Defaults to a model that fits the data. */
  readonly model?: ModelSource;
  /** A string is short for `{ name }`. */
  readonly task?: z.input<typeof scenarioSchema>['task'] | TaskName;
  readonly exchange?: Omit<Section<'exchange'>, 'strategy'> & {
    readonly strategy?: Section<'exchange'>['strategy'] | StrategyDefinition;
  };
  readonly limits: Omit<Section<'limits'>, 'samples' | 'epochs'> &
    ({ readonly samples: number } | { readonly epochs: number });
};
/** A scenario with every default filled in. */
export type Scenario = z.output<typeof scenarioSchema>;

/** Validates a definition and fills in its defaults. Throws CONFIG_INVALID. */
export function resolveScenario(definition: unknown): Scenario {
  const scenario = resolveOverridden(definition);
  requireOwnSettings(scenario.exchange);
  return scenario;
}

/**
 * Like `resolveScenario`, but keeps the settings of other strategies. An override may have replaced the scenario's own
 * strategy, and a comparison passes its settings to all that have them.
 */
export function resolveOverridden(definition: unknown): Scenario {
  const { data } = (definition ?? {}) as { data?: { path?: unknown; testPath?: unknown } | null };
  refuseEmptyPath('data.path', data?.path);
  refuseEmptyPath('data.testPath', data?.testPath);
  const hint = (field: string) => `set it in the scenario or with --set ${field}=...`;
  const completed = withTrainingDefaults(withDefaultModel(withSites(withCompression(expandShorthands(definition)))));
  const scenario = check(scenarioSchema, withSampleLimit(completed), { name: 'the scenario', hint });
  requireKnownParts(scenario);
  requireCompressionParameters(scenario.compression);
  if (scenario.newHead && scenario.start === null) {
    const problem = 'needs a model to start from';
    throw configError('newHead', problem, 'set start, or remove it');
  }
  if (scenario.target.replicaBytes !== null && scenario.target.value === null) {
    const advice = 'set target.value, or use compression.goal';
    throw configError('target.replicaBytes', 'needs a score', advice);
  }
  return scenario;
}

/** Replaces a task's name with its section, and methods with their names. Throws CONFIG_INVALID. */
export function expandShorthands<T>(definition: T): T {
  const { task } = (definition ?? {}) as { task?: unknown };
  return withMethodNames(typeof task === 'string' ? { ...definition, task: { name: task } } : definition);
}

/** A definition that says how to compress enables compression, unless it sets `enabled` itself. */
function withCompression(definition: unknown): unknown {
  if (!isSection(definition) || !isSection(definition['compression'])) return definition;
  const { compression } = definition;
  const isAsked = ['goal', 'density', 'levels', 'pruner', 'quantizer'].some((field) => compression[field] != null);
  return { ...definition, compression: { ...compression, enabled: compression['enabled'] ?? isAsked } };
}

/** A list of data paths stands for as many peers with private data. */
function withSites(definition: unknown): unknown {
  const { data } = (definition ?? {}) as { data?: { path?: unknown } };
  if (!Array.isArray(data?.path)) return definition;
  return { peers: data.path.length, ...(definition as object), data: { ...data, shards: 'own' } };
}

/** `limits.epochs` needs the data to become a number of samples. Until then, a placeholder satisfies the schema. */
function withSampleLimit(definition: unknown): unknown {
  const { limits } = (definition ?? {}) as { limits?: { epochs?: unknown; samples?: unknown } };
  if (limits?.epochs === undefined) return definition;
  if (limits.samples === undefined) return { ...(definition as object), limits: { ...limits, samples: 1 } };
  const problem = 'cannot be combined with limits.samples';
  throw configError('limits.epochs', problem, 'set only one of them');
}
