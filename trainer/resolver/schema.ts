import type { LayersModel } from '@tensorflow/tfjs-layers';
import * as z from 'zod';
import type { StrategyName } from '../../peer/strategies/registry.ts';
import { simulationSchema } from '../../src/config/simulation.ts';
import { defaultExchange, exchangeSchema, MAX_PEERS } from '../../src/config/swarm-config.ts';
import type { DataSourceName } from '../data/data-sources.ts';
import { manifestSchema } from '../manifest.ts';
import type { Network } from '../models/network.ts';
import type { DataShapes } from '../models/zoo.ts';
import { DEFAULT_BETA2 } from '../optimizers/adamw.ts';
import { DEFAULT_OPTIMIZER } from '../optimizers/optimizers.ts';
import type { TaskName } from '../tasks/task.ts';
import { DEFAULT_KIND } from './training-defaults.ts';

/** A model that a script has built. */
export type BuiltModel = LayersModel | Network;

/**
 * The name of a built-in model, the path of a `model.json`, a model, or a function that builds one for the data's
 * shapes.
 */
export type ModelSource = string | BuiltModel | ((data: DataShapes) => BuiltModel);

const { name, seed, peers, data, training, compression, evaluation, target, limits, backend, task } =
  manifestSchema.shape;

/** Narrows a string to a registry's names, so that editors suggest them. */
const nameOf = <Name extends string>(schema: z.ZodString) => schema as unknown as z.ZodType<Name, Name>;

/**
 * The manifest's fields with their defaults, plus those that only the runner needs. Fields without a default are
 * required.
 */
export const scenarioSchema = z.strictObject({
  name: name.meta({
    doc: "The run's name, in lowercase letters, digits and dashes.",
    description: 'a name of at most 64 lowercase letters, digits and dashes',
  }),
  describe: z.string().max(200).default('').meta({ doc: 'One line for `murmur list`.' }),
  seed: seed.default(1).meta({ doc: 'Seeds the data, the initial weights and every random choice.' }),
  peers: peers.default(4).meta({ doc: 'Number of peers. Each trains on one shard of the data.' }),
  processes: z
    .number()
    .int()
    .min(1)
    .max(MAX_PEERS)
    .nullable()
    .default(null)
    .meta({ doc: 'Number of local processes to spread the peers over. By default each peer has its own.' }),
  model: z.custom<ModelSource>(isModelSource).meta({
    doc: 'A built-in model by name, a `model.json`, a `tf.LayersModel`, a `network()`, or a function that returns a model. The default is the model of a `.mur` file in `start`, or depends on the data.',
    description:
      'a model name such as "lenet-300-100", a model.json, a tf.LayersModel, a network(), or a function that returns a model',
  }),
  structure: z.string().max(64).nullable().default(null).meta({
    doc: "Replaces the model's layers with `low-rank`, `separable`, `hashed`, `weight-norm` or `crelu` variants.",
  }),
  start: z.string().min(1).nullable().default(null).meta({
    doc: 'Initial weights: a `.mur` file, a checkpoint, a `model.json`, a `.safetensors` file, or `weights` for those of `model`. Random by default.',
  }),
  newHead: z.boolean().default(false).meta({
    doc: 'Gives the model in `start` a new output layer, for other classes or another target. A character model gets more tokens instead.',
  }),
  task: z
    .strictObject({
      name: nameOf<TaskName>(task.unwrap().shape.name)
        .nullable()
        .default(null)
        .meta({ doc: '`classification`, `labels`, `regression` or `next-token`. Inferred from the data by default.' }),
      labelSmoothing: task
        .unwrap()
        .shape.labelSmoothing.unwrap()
        .default(0)
        .meta({ doc: 'Fraction of each target that is spread over all classes.' }),
      classWeights: task
        .unwrap()
        .shape.classWeights.unwrap()
        .nullable()
        .default(null)
        .meta({ doc: 'Loss weight of each class, or `balanced` for inverse class frequencies.' }),
    })
    .prefault({}),
  data: z
    .strictObject({
      kind: nameOf<DataSourceName>(data.shape.kind).default(DEFAULT_KIND).meta({
        doc: '`table`, `images`, `text`, `arrays`, `idx`, or a built-in data set: `digits`, `mnist`, `cifar10`, `cifar100`.',
      }),
      path: z.union([z.string(), data.shape.paths.unwrap()]).nullable().default(null).meta({
        doc: 'The file or folder to read, or a list with the private data of each peer. Without it, a built-in data set is downloaded to the cache.',
      }),
      seed: data.shape.seed.meta({
        doc: 'Generates `digits`, and selects the held-out samples of data without a test set. Defaults to `seed`.',
      }),
      train: data.shape.train.default(null).meta({ doc: 'Number of training samples to use. All by default.' }),
      test: data.shape.test.default(null).meta({ doc: 'Number of test samples to use. All by default.' }),
      labelsPerPeer: data.shape.labelsPerPeer.default(null).meta({
        doc: 'Restricts each shard to this many labels (non-IID). Together, the shards have to cover all classes. By default the split is uniform.',
      }),
      dirichlet: data.shape.dirichlet.meta({
        doc: 'Divides each class among the peers by a Dirichlet distribution with this concentration. 0.1 is very skewed.',
      }),
      sizes: data.shape.sizes.meta({
        doc: 'Relative sizes of the shards, such as `[8, 1, 1]`. The list is assigned to the peers round-robin.',
      }),
      weighting: data.shape.weighting.meta({
        doc: 'With private data, `dirichlet` or `sizes`, sites count by their `samples` (the default), or all are `equal`. Untrusted sites are always equal.',
      }),
      target: data.shape.target.meta({
        doc: 'The column to predict. For Parquet and JSON Lines, also the label of images or the field with the text.',
      }),
      columns: data.shape.columns.meta({
        doc: "Overrides inferred column types with `number`, `category`, `case-sensitive-category` or `drop`, as in `{ zip: 'category' }`.",
      }),
      context: data.shape.context.meta({ doc: 'Context length for text, in tokens. Defaults to 64.' }),
      tokens: data.shape.tokens.meta({
        doc: '`characters` (the default), `bytes`, or the path of a `tokenizer.json`.',
      }),
      size: data.shape.size.meta({
        doc: 'Height and width to resize images to. Defaults to their common size, or to 64.',
      }),
      augment: data.shape.augment.meta({ doc: 'Augments training images with random shifts and horizontal flips.' }),
      shards: data.shape.shards.meta({
        doc: '`split` (the default) divides one data set among the peers. With `own`, each peer reads private data.',
      }),
      testPath: data.shape.testPath.meta({
        doc: 'With private data, the test set that all peers share. It also defines the classes, and the columns and scaling of tables and arrays, including that of a regression target.',
      }),
      classes: data.shape.classes.meta({
        doc: "With private data, all class names. Required if the peers' data is not available when planning.",
      }),
    })
    .prefault({}),
  training: z
    .strictObject({
      batchSize: training.shape.batchSize.default(32).meta({ doc: 'Samples per step on each peer.' }),
      learningRate: training.shape.learningRate
        .default(0.1)
        .meta({ doc: 'Peak learning rate. As in DDP, it refers to the combined batch of all peers.' }),
      momentum: training.shape.momentum
        .default(0.9)
        .meta({ doc: 'SGD momentum, or beta1 for `adam`, `adamw` and `muon`.' }),
      schedule: training.shape.schedule.default('cosine').meta({
        doc: 'Learning rate schedule: `constant`, `step`, `linear`, `cosine`, or `warmup-stable-decay` for pruned models.',
      }),
      clipNorm: training.shape.clipNorm.default(null).meta({ doc: 'Maximum gradient norm. Null disables clipping.' }),
      l1: training.shape.l1
        .default(0)
        .meta({ doc: 'Strength of the sparsity regularizer, which acts until pruning ends.' }),
      optimizer: training.shape.optimizer.default(DEFAULT_OPTIMIZER).meta({
        doc: '`sgd`, `nesterov`, `adam`, `adamw` or `muon`. Each has its own defaults for the other training fields.',
      }),
      weightDecay: training.shape.weightDecay
        .default(0)
        .meta({ doc: 'Weight decay, as in PyTorch. It skips biases and normalization parameters.' }),
      beta2: training.shape.beta2.default(DEFAULT_BETA2).meta({ doc: 'Beta2 for `adam`, `adamw` and `muon`.' }),
      warmup: training.shape.warmup
        .default(0)
        .meta({ doc: 'Fraction of the run over which the learning rate warms up.' }),
      guard: training.shape.guard.default(true).meta({
        doc: 'Whether rounds that seem to diverge are discarded. Numbers that are not finite always are.',
      }),
    })
    .prefault({}),
  exchange: z
    .strictObject({
      strategy: nameOf<StrategyName>(exchangeSchema.shape.strategy).default('adaptive').meta({
        doc: '`adaptive` (planned from the measured link), `partial` (top-k with fixed settings), `trellis` (trellis-coded quantization), a baseline such as `all-reduce`, `dense` or `none`, or the result of `defineStrategy`. A field of another strategy is an error. `adaptive` has none of those from `localSteps` to `staleness`.',
      }),
      budgetBytesPerSecond: exchangeSchema.shape.budgetBytesPerSecond
        .default(defaultExchange.budgetBytesPerSecond)
        .meta({
          doc: "Caps each peer's average upload rate, with the `adaptive` strategy.",
        }),
      localSteps: exchangeSchema.shape.localSteps
        .optional()
        .meta({ doc: 'Optimizer steps between two updates. Defaults to 4, or to the value of a baseline.' }),
      partitions: exchangeSchema.shape.partitions.optional().meta({
        doc: 'Number of slices of the model. Each update covers one of them. The default is 4, except that `ako` derives it from the link.',
      }),
      density: exchangeSchema.shape.density.optional().meta({
        doc: "Fraction of a partition's entries that an update sends. `trellis` sends the same number of bytes. Defaults to 0.01, or to the value of a baseline.",
      }),
      warmup: exchangeSchema.shape.warmup
        .optional()
        .meta({ doc: 'Densities of the first passes over all partitions. Defaults to `[0.25, 0.06, 0.015]`.' }),
      lookahead: exchangeSchema.shape.lookahead.optional().meta({
        doc: 'How much of its unsent progress a peer adds to the shared weights while training: `auto` (the default), `recent`, or a factor on the residual.',
      }),
      contribution: exchangeSchema.shape.contribution.optional().meta({
        doc: '`mean` (the default) divides each step by the number of peers, `sqrt` by about its square root, and `sum` not at all.',
      }),
      staleness: exchangeSchema.shape.staleness
        .optional()
        .meta({ doc: 'A peer pauses when a receiver is this many of its updates behind. Defaults to 32.' }),
      topology: exchangeSchema.shape.topology.optional().meta({
        doc: '`direct` connects all peers, and `gossip` relays through a few neighbors. `auto` (the default) uses gossip above 16 peers.',
      }),
      feeds: exchangeSchema.shape.feeds
        .optional()
        .meta({ doc: 'Number of neighbors that a peer receives updates from in gossip. Defaults to 6.' }),
      parameters: exchangeSchema.shape.parameters.meta({
        doc: 'Parameters that only some strategies have, by name, as in `{ outerLearningRate: 0.5 }` for `diloco`.',
      }),
      latticeBits: exchangeSchema.shape.latticeBits
        .default(defaultExchange.latticeBits)
        .meta({ doc: 'Fractional bits of the fixed-point shared weights.' }),
      untrusted: exchangeSchema.shape.untrusted.default(false).meta({
        doc: 'Bounds and signs updates, and expels peers that poison the model. For up to 64 peers with IID data.',
      }),
    })
    .prefault({}),
  compression: z
    .strictObject({
      enabled: compression.shape.enabled.default(false).meta({
        doc: "Prunes and quantizes each peer's replica during training. Unless it is set, `goal`, `density`, `levels`, `pruner` and `quantizer` turn it on.",
      }),
      goal: compression.shape.goal.meta({
        doc: 'A file size such as `50 kB`, or an allowed loss such as `0.2 points`. It enables compression and chooses the other settings. A list is assigned to the peers round-robin.',
      }),
      density: compression.shape.density.default(0.05).meta({
        doc: 'Fraction of the weights that remains after pruning. A list is assigned to the peers round-robin.',
      }),
      levels: compression.shape.levels.default(8).meta({
        doc: 'Quantization levels per weight tensor, and at least 16 for small tensors and unpruned convolutions. Null keeps float32. A list is assigned to the peers round-robin.',
      }),
      pruner: compression.shape.pruner.meta({
        doc: 'Pruning method, by name or from `definePruner`. Defaults to `layer-adaptive`. A list is assigned to the peers round-robin.',
      }),
      quantizer: compression.shape.quantizer.meta({
        doc: 'Quantization method, by name or from `defineQuantizer`. Defaults to `k-means`. A list is assigned to the peers round-robin.',
      }),
      regularizer: compression.shape.regularizer.meta({
        doc: 'Sparsity regularizer, scaled by `training.l1`. Defaults to `l1`. A list is assigned to the peers round-robin.',
      }),
      coder: compression.shape.coder.meta({
        doc: 'Entropy coder for the model file. By default each tensor uses the one with the shortest output, but a large one prefers a faster coder that is within 2%. A list is assigned to the peers round-robin.',
      }),
      distillation: compression.shape.distillation.meta({
        doc: 'Steps of distillation from the uncompressed model at the end. By default there are none, unless the goal is an allowed loss. A list is assigned to the peers round-robin.',
      }),
      parameters: compression.shape.parameters.meta({
        doc: 'Parameters of your own pruners and quantizers, by name.',
      }),
    })
    .prefault({}),
  evaluation: z
    .strictObject({
      everySamples: evaluation.shape.everySamples.nullable().default(null).meta({
        doc: 'Samples between two evaluations. By default, the interval grows from 16 steps, whatever the limit. Without a target, it is 1/25 of the run.',
      }),
      samples: evaluation.shape.samples.default(2048).meta({
        doc: 'Size of the test subset that is evaluated during training.',
      }),
    })
    .prefault({}),
  target: z
    .strictObject({
      metric: target.shape.metric
        .nullable()
        .default(null)
        .meta({ doc: "`accuracy`, `loss` or `error`. Defaults to the task's main metric." }),
      value: target.shape.value.default(null).meta({
        doc: 'The run stops when the saved models reach this score on the whole test set. Without it, the run trains to its limits.',
      }),
      replicaBytes: target.shape.replicaBytes
        .default(null)
        .meta({ doc: 'The target also requires a model file of at most this size. It needs `target.value`.' }),
    })
    .prefault({}),
  limits: z.strictObject({
    samples: limits.shape.samples.meta({
      doc: 'The run stops after this many samples, and schedules end there. Set either this or `limits.epochs`.',
    }),
    epochs: z.number().gt(0).max(1e6).optional().meta({
      doc: 'The run stops after this many passes of the whole swarm over the training set. If sites count by their sizes, it is the passes of the largest one.',
    }),
    per: z
      .enum(['swarm', 'peer'])
      .default('swarm')
      .meta({ doc: 'Whether `limits.samples` counts the whole `swarm` or each `peer`.' }),
    seconds: limits.shape.seconds.default(null).meta({
      doc: 'The run stops after this many seconds, even before its samples. By default there is no time limit.',
    }),
  }),
  backend: backend
    .default(null)
    .meta({ doc: 'Forces a compute backend. By default each peer uses the fastest one that works.' }),
  control: z
    .enum(['none'])
    .nullable()
    .default(null)
    .meta({ doc: '`none` also trains each peer without any exchange afterward, for comparison.' }),
  mode: z
    .enum(['real', 'simulated'])
    .default('real')
    .meta({ doc: '`real` starts processes that connect over TCP. `simulated` runs all peers on virtual time.' }),
  simulation: simulationSchema.prefault({}),
});

function isModelSource(value: unknown): boolean {
  return typeof value === 'string' || typeof value === 'function' || isLayersModel(value);
}

/** Checks by duck typing, because a script may use another copy of TensorFlow.js. */
function isLayersModel(value: unknown): boolean {
  return typeof (value as LayersModel | null)?.toJSON === 'function';
}
