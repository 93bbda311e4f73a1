import type * as z from 'zod';
import { withExchangeDefaults } from '../../peer/strategies/exchange-defaults.ts';
import { check, isSection } from '../../src/config/check.ts';
import { withCurrentNames } from '../../src/config/former-names.ts';
import type { simulationSchema } from '../../src/config/simulation.ts';
import type { PrunerDefinition, QuantizerDefinition, StrategyDefinition } from '../../src/methods/definitions.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { requireKnownParts } from '../learner/check-manifest.ts';
import type { TaskName } from '../tasks/task.ts';
import { requireCompressionParameters, withMethodNames } from './define-methods.ts';
import { type ModelSource, scenarioSchema } from './schema.ts';
import { withDefaultModel, withTrainingDefaults } from './training-defaults.ts';

type ScenarioInput = z.input<typeof scenarioSchema>;
type Section<Name extends keyof ScenarioInput> = NonNullable<ScenarioInput[Name]>;
type PerPeer<T> = T | T[];
type WidenedField = 'model' | 'task' | 'data' | 'training' | 'exchange' | 'compression' | 'limits' | 'simulation';

/** A scenario as a script writes it. */
export type ScenarioDefinition = Omit<ScenarioInput, WidenedField> & {
  readonly data?: Omit<Section<'data'>, 'kind' | 'shards'> & {
    readonly kind?: Section<'data'>['kind'] | 'pictures';
    readonly shards?: Section<'data'>['shards'] | 'dealt';
  };
  readonly training?: Section<'training'> & {
    /** @deprecated Write `batchSize`. */
    readonly batch?: number;
    /** @deprecated Write `learningRate`. */
    readonly rate?: number;
    /** @deprecated Write `weightDecay`. */
    readonly decay?: number;
    /** @deprecated Write `optimizer`. */
    readonly optimiser?: string;
  };
  readonly compression?: Omit<Section<'compression'>, 'pruner' | 'quantizer'> & {
    readonly pruner?: PerPeer<string | PrunerDefinition> | undefined;
    readonly quantizer?: PerPeer<string | QuantizerDefinition> | undefined;
    /** @deprecated Write `quantizer`. */
    readonly quantiser?: string | string[];
    /** @deprecated Write `regularizer`. */
    readonly regulariser?: string | string[];
  };
  /** Defaults to a model that fits the data. */
  readonly model?: ModelSource;
  /** A string is short for `{ name }`. */
  readonly task?: z.input<typeof scenarioSchema>['task'] | TaskName;
  /** `'auto'` is short for `{ control: 'auto' }`. */
  readonly exchange?:
    | (Omit<Section<'exchange'>, 'strategy'> & {
        readonly strategy?: Section<'exchange'>['strategy'] | StrategyDefinition;
      })
    | 'auto'
    | undefined;
  readonly limits: Omit<Section<'limits'>, 'samples' | 'epochs'> &
    ({ readonly samples: number } | { readonly epochs: number });
  readonly simulation?: z.input<typeof simulationSchema> & {
    /** @deprecated Write `faults`. */
    readonly happenings?: z.input<typeof simulationSchema>['faults'];
  };
};
/** A scenario with every default filled in. */
export type Scenario = z.output<typeof scenarioSchema>;

/** Validates a definition and fills in its defaults. Throws CONFIG_INVALID. */
export function resolveScenario(definition: unknown): Scenario {
  const { data } = (definition ?? {}) as { data?: { path?: unknown; testPath?: unknown } | null };
  refuseEmptyPath('data.path', data?.path);
  refuseEmptyPath('data.testPath', data?.testPath);
  const hint = (field: string) => `set it in the scenario or with --set ${field}=...`;
  const scenario = check(
    scenarioSchema,
    withSampleLimit(
      withExchangeDefaults(
        withTrainingDefaults(withDefaultModel(withSites(withCompression(expandShorthands(definition))))),
      ),
    ),
    {
      name: 'the scenario',
      hint,
    },
  );
  requireKnownParts(scenario);
  requireCompressionParameters(scenario.compression);
  if (scenario.newHead && scenario.start === null) {
    const problem = 'needs a model to start from';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'newHead', problem, hint: 'set start, or remove it' });
  }
  if (scenario.target.replicaBytes !== null && scenario.target.value === null) {
    const advice = 'set target.value, or use compression.goal';
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field: 'target.replicaBytes',
      problem: 'needs a score',
      hint: advice,
    });
  }
  return scenario;
}

/** Expands shorthands and replaces former names. Throws CONFIG_INVALID. */
export function expandShorthands<T>(definition: T): T {
  const { exchange, task } = (definition ?? {}) as { exchange?: unknown; task?: unknown };
  let written = definition;
  if (exchange === 'auto') written = { ...written, exchange: { control: 'auto' } };
  if (typeof task === 'string') written = { ...written, task: { name: task } };
  return withMethodNames(withCurrentNames(written));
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
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'limits.epochs', problem, hint: 'set only one of them' });
}
