import type { LayersModel } from '@tensorflow/tfjs-layers';
import * as z from 'zod';
import type { StrategyName } from '../peer/strategies.ts';
import { requireKnownParts } from '../peer/trainer/check-manifest.ts';
import type { DataSourceName } from '../src/data/data-sources.ts';
import { withCurrentNames } from '../src/former-names.ts';
import { manifestSchema } from '../src/manifest.ts';
import type { Network } from '../src/models/network.ts';
import type { DataShapes } from '../src/models/zoo.ts';
import { DEFAULT_BETA2 } from '../src/optimizers/adamw.ts';
import { DEFAULT_OPTIMIZER } from '../src/optimizers/optimizers.ts';
import { defaultExchange, MAX_PEERS } from '../src/swarm-config.ts';
import type { TaskName } from '../src/tasks/task.ts';
import { check } from './check.ts';
import { simulationSchema } from './simulation.ts';
import { DEFAULT_KIND, withTrainingDefaults, withUsualModel } from './training-defaults.ts';

/** A model that a script has made. */
export type BuiltModel = LayersModel | Network;

/** A name of the zoo, the path of a `model.json`, a built model, or a function that builds one for the run's data. */
export type ModelSource = string | BuiltModel | ((data: DataShapes) => BuiltModel);

const { name, seed, peers, data, training, exchange, compression, evaluation, target, limits, backend, task } =
  manifestSchema.shape;

/** A name in a registry, whose names editors then suggest. */
const nameOf = <Name extends string>(schema: z.ZodString) => schema as unknown as z.ZodType<Name, Name>;

/** The fields of a scenario: the manifest's, with defaults. Fields without one must be given. */
export const scenarioSchema = z.strictObject({
  name: name.meta({ description: 'a name of lower-case letters, digits and dashes, at most 64' }),
  /** One line for `murmur list`. */
  describe: z.string().max(200).default(''),
  seed: seed.default(1),
  peers: peers.default(4),
  /** Processes that the peers are spread over; null gives each its own. */
  processes: z.number().int().min(1).max(MAX_PEERS).nullable().default(null),
  model: z.custom<ModelSource>(isModelSource).meta({
    description:
      'a model\'s name such as "lenet-300-100", a model.json, a tf.LayersModel, a network, or a function that returns one',
  }),
  /** Of `structures`: other layers in the place of the model's; null leaves them. */
  structure: z.string().max(64).nullable().default(null),
  /** A `.mur` file or a TensorFlow.js `model.json` to go on from, or `weights` for those that `model` has; null: random ones. */
  start: z.string().min(1).nullable().default(null),
  task: z
    .strictObject({
      /** Null: what the data are for. */
      name: nameOf<TaskName>(task.unwrap().shape.name).nullable().default(null),
      labelSmoothing: task.unwrap().shape.labelSmoothing.unwrap().default(0),
      classWeights: task.unwrap().shape.classWeights.unwrap().nullable().default(null),
    })
    .prefault({}),
  data: z
    .strictObject({
      kind: nameOf<DataSourceName>(data.shape.kind).default(DEFAULT_KIND),
      path: data.shape.path.default(null),
      train: data.shape.train.default(null),
      test: data.shape.test.default(null),
      labelsPerPeer: data.shape.labelsPerPeer.default(null),
      target: data.shape.target,
      columns: data.shape.columns,
      context: data.shape.context,
      tokens: data.shape.tokens,
      size: data.shape.size,
      augment: data.shape.augment,
      shards: data.shape.shards,
      testPath: data.shape.testPath,
      classes: data.shape.classes,
    })
    .prefault({}),
  training: z
    .strictObject({
      batchSize: training.shape.batchSize.default(32),
      learningRate: training.shape.learningRate.default(0.1),
      momentum: training.shape.momentum.default(0.9),
      schedule: training.shape.schedule.default('cosine'),
      clipNorm: training.shape.clipNorm.default(null),
      l1: training.shape.l1.default(0),
      optimizer: training.shape.optimizer.unwrap().default(DEFAULT_OPTIMIZER),
      weightDecay: training.shape.weightDecay.unwrap().default(0),
      beta2: training.shape.beta2.unwrap().default(DEFAULT_BETA2),
      warmup: training.shape.warmup.unwrap().default(0),
    })
    .prefault({}),
  exchange: z
    .strictObject({
      strategy: nameOf<StrategyName>(exchange.shape.strategy).default(defaultExchange.strategy),
      control: exchange.shape.control.default(defaultExchange.control),
      budgetBytesPerSecond: exchange.shape.budgetBytesPerSecond.default(defaultExchange.budgetBytesPerSecond),
      localSteps: exchange.shape.localSteps.default(defaultExchange.localSteps),
      partitions: exchange.shape.partitions.default(defaultExchange.partitions),
      density: exchange.shape.density.default(defaultExchange.density),
      warmup: exchange.shape.warmup.default(defaultExchange.warmup),
      lookahead: exchange.shape.lookahead.default(defaultExchange.lookahead),
      contribution: exchange.shape.contribution.default(defaultExchange.contribution),
      staleness: exchange.shape.staleness.default(defaultExchange.staleness),
      topology: exchange.shape.topology.default(defaultExchange.topology),
      feeds: exchange.shape.feeds.default(defaultExchange.feeds),
      latticeBits: exchange.shape.latticeBits.default(defaultExchange.latticeBits),
      untrusted: exchange.shape.untrusted.unwrap().default(false),
    })
    .prefault({}),
  compression: z
    .strictObject({
      enabled: compression.shape.enabled.default(false),
      /** Where there is one, replicas are compressed whatever `enabled` says. */
      goal: compression.shape.goal,
      density: compression.shape.density.default(0.05),
      levels: compression.shape.levels.default(8),
      pruner: compression.shape.pruner,
      quantizer: compression.shape.quantizer,
      regularizer: compression.shape.regularizer,
      coder: compression.shape.coder,
      distillation: compression.shape.distillation,
    })
    .prefault({}),
  evaluation: z
    .strictObject({
      /** Counted as `limits.samples` is; null: a 25th of that. */
      everySamples: evaluation.shape.everySamples.nullable().default(null),
      samples: evaluation.shape.samples.default(2048),
    })
    .prefault({}),
  target: z.strictObject({
    /** Null: the first that the task has. */
    metric: target.shape.metric.nullable().default(null),
    value: target.shape.value,
    replicaBytes: target.shape.replicaBytes.default(null),
  }),
  limits: z.strictObject({
    samples: limits.shape.samples,
    /** Whose samples are counted: those of all peers together, or of each, so that a larger swarm trains on more. */
    per: z.enum(['swarm', 'peer']).default('swarm'),
    seconds: limits.shape.seconds.default(3600),
  }),
  backend: backend.default(null),
  /** `none` also runs each peer alone on as many samples as the swarm took to its target, for comparison. */
  control: z.enum(['none']).nullable().default(null),
  /** `simulated` runs all peers in one process, on virtual time. */
  mode: z.enum(['real', 'simulated']).default('real'),
  /** What a simulated run puts in the place of machines and network. */
  simulation: simulationSchema.prefault({}),
});

type ScenarioInput = z.input<typeof scenarioSchema>;
type Section<Name extends keyof ScenarioInput> = NonNullable<ScenarioInput[Name]>;
type WidenedField = 'model' | 'task' | 'data' | 'training' | 'exchange' | 'compression' | 'simulation';

/** A scenario as its script writes it. */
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
  readonly compression?: Section<'compression'> & {
    /** @deprecated Write `quantizer`. */
    readonly quantiser?: string | string[];
    /** @deprecated Write `regularizer`. */
    readonly regulariser?: string | string[];
  };
  /** Defaults to a model that fits the data. */
  readonly model?: ModelSource;
  /** A name stands for `{ name }`. */
  readonly task?: z.input<typeof scenarioSchema>['task'] | TaskName;
  /** `auto` stands for `{ control: 'auto' }`. */
  readonly exchange?: z.input<typeof scenarioSchema>['exchange'] | 'auto';
  readonly simulation?: z.input<typeof simulationSchema> & {
    /** @deprecated Write `faults`. */
    readonly happenings?: z.input<typeof simulationSchema>['faults'];
  };
};
/** A scenario with every default filled in. */
export type Scenario = z.output<typeof scenarioSchema>;

/**
 * Checks a scenario and returns it as written; a script's default export. Defaults are filled in later, since some
 * depend on what the command line sets. Throws `CONFIG_INVALID` that names the field, what is expected and the hint.
 */
export function defineScenario(definition: ScenarioDefinition): ScenarioDefinition {
  resolveScenario(definition);
  return definition;
}

/** The definition, checked and with its defaults. */
export function resolveScenario(definition: unknown): Scenario {
  const hint = (field: string) => `set it in the scenario or with --set ${field}=...`;
  const scenario = check(scenarioSchema, withTrainingDefaults(withUsualModel(writtenOut(definition))), {
    name: 'the scenario',
    hint,
  });
  requireKnownParts(scenario);
  return scenario;
}

/** The definition under its current names, with sections written out for which a word stands. Throws CONFIG_INVALID. */
export function writtenOut<T>(definition: T): T {
  const { exchange, task } = (definition ?? {}) as { exchange?: unknown; task?: unknown };
  let written = definition;
  if (exchange === 'auto') written = { ...written, exchange: { control: 'auto' } };
  if (typeof task === 'string') written = { ...written, task: { name: task } };
  return withCurrentNames(written);
}

function isModelSource(value: unknown): boolean {
  return typeof value === 'string' || typeof value === 'function' || isLayersModel(value);
}

/** By what it can do, not by class: a script may build it with another copy of TensorFlow.js. */
function isLayersModel(value: unknown): boolean {
  return typeof (value as LayersModel | null)?.toJSON === 'function';
}
