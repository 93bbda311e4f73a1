import { resolve } from 'node:path';
import * as z from 'zod';
import {
  type Exchange,
  givenExchangeSchema,
  requireOwnSettings,
  resolveExchange,
} from '../peer/strategies/exchange-settings.ts';
import { MAX_LEVELS } from '../src/compression/coded-tensor.ts';
import { backendNames } from '../src/config/backends.ts';
import { type Checked, check } from '../src/config/check.ts';
import { evaluationSchema, exchangeSchema, limitsSchema, MAX_PEERS, targetSchema } from '../src/config/swarm-config.ts';
import type { MethodCode } from '../src/methods/method-code.ts';
import { configError } from '../src/support/errors.ts';

/** Distillation runs without interruption while the other peers wait for the result, so its length is limited. */
export const MAX_DISTILLATION_STEPS = 100_000;

const fraction = z.number().gt(0).lte(1);
const levels = z.number().int().min(2).max(MAX_LEVELS).nullable();
const steps = z.number().int().min(0).max(MAX_DISTILLATION_STEPS);
const count = z.number().int().positive().max(1e12);
const seed = z
  .number()
  .int()
  .min(0)
  .max(2 ** 32 - 1);
const sha256 = z.string().regex(/^[0-9a-f]{64}$/, 'must be 64 hexadecimal digits');
/** The name of a registry entry. The registry itself validates the name. */
const registeredName = z.string().min(1).max(64);
/** A compression goal, in the syntax that `fileGoal` parses. */
const goalText = z.string().max(40);
const namePerShard = z.union([registeredName, z.array(registeredName).min(1).max(MAX_PEERS)]);

/** Increment this whenever the fields below change incompatibly, and convert the last version in upgrade-manifest.ts. */
export const MANIFEST_VERSION = 4;

/** Optional fields that only some kinds of data support. See `DataSource.options`. */
const dataOptions = {
  /** The table column to predict. */
  target: z.string().min(1).max(200).optional(),
  /** Column types by column name. These override the inferred types. */
  columns: z
    .record(z.string().min(1).max(1000), z.enum(['number', 'category', 'case-sensitive-category', 'drop']))
    .optional(),
  /** Context length of a text model, in tokens. */
  context: z.int().min(1).max(4096).optional(),
  /** `characters`, `bytes`, or the path of a `tokenizer.json`. */
  tokens: z.string().min(1).optional(),
  /** Height and width that images are resized to. */
  size: z.int().min(1).max(1024).optional(),
  /** Whether to randomly flip and shift training images. */
  augment: z.boolean().optional(),
  /** `split` (default) divides one data set among the peers. With `own`, each peer trains on its own private data. */
  shards: z.enum(['split', 'own']).optional(),
  /** Path of the common test set if `shards` is `own`. May differ between peers. */
  testPath: z.string().min(1).optional(),
  /** Names of all classes. Needed if a peer's own data may lack some of them. */
  classes: z.array(z.string().max(200)).min(1).max(65_536).optional(),
};

/** The configuration that all peers of a run share. It is the same in memory, in its file and on the wire. */
export const manifestSchema = z.strictObject({
  /** Version of the manifest format. */
  murmuration: z.literal(MANIFEST_VERSION),
  name: z.string().regex(/^[a-z0-9][a-z0-9-]{0,63}$/, 'use lower-case letters, digits and dashes'),
  seed,
  /** Number of peers that the run is planned for. Training starts once they have all connected. */
  peers: z.number().int().min(1).max(MAX_PEERS),
  model: z.strictObject({
    name: z.string().min(1).max(64),
    /** The `tf.LayersModel` topology as returned by `toJSON`, without weights. */
    topology: z.record(z.string(), z.unknown()),
  }),
  /** The initial weights. If null, they are initialized randomly from the seed. */
  start: z
    .strictObject({
      /** Path of a `.mur` file, relative to the manifest. May differ between peers. */
      path: z.string().min(1),
      /** Checksum of the file, which ensures that all peers start from identical weights. */
      sha256,
      /** Whether the data follows the preprocessing and the classes of that file, instead of defining its own. */
      keepsPreprocessing: z.literal(true).optional(),
    })
    .nullable(),
  /** The training objective. Defaults to classification. */
  task: z
    .strictObject({
      name: registeredName,
      /** Fraction of each target's probability that is spread evenly over all classes. */
      labelSmoothing: z.number().min(0).lt(1).optional(),
      /** Loss weight of each class. `balanced` gives every class the same total weight. */
      classWeights: z.union([z.literal('balanced'), z.array(z.number().min(0).max(1e6)).min(1).max(65_536)]).optional(),
    })
    .optional(),
  data: z.strictObject({
    /** The name of a data source. `digits` is generated from the seed; `mnist` and `cifar10` are read from files. */
    kind: registeredName,
    /** Location of the data. If null, the data set is downloaded to the user's cache. May differ between peers. */
    path: z.string().nullable(),
    /** The private data of each peer. It replaces `path`, and may differ between peers too. */
    paths: z.array(z.string().min(1)).min(1).max(MAX_PEERS).optional(),
    /** Replaces the run's seed in generating the data and in selecting its held-out samples. */
    seed: seed.optional(),
    /** Number of samples to use, or null for all. */
    train: count.nullable(),
    test: count.nullable(),
    /** Number of distinct labels in each peer's shard. If null, the samples are split evenly. */
    labelsPerPeer: z.number().int().min(1).max(256).nullable(),
    /** See `UnequalSplit`. */
    dirichlet: z.number().min(1e-3).max(1e6).optional(),
    sizes: z.array(z.number().min(1e-6).max(1e12)).min(1).max(MAX_PEERS).optional(),
    /** Whether private, Dirichlet and unequal shards count by their `samples`, which is the default, or all are `equal`. */
    weighting: z.enum(['samples', 'equal']).optional(),
    /** The split that gives the samples on which an allowed loss is measured. See `withValidation`. */
    validation: z.enum(['train', 'test']).optional(),
    ...dataOptions,
  }),
  training: z.strictObject({
    batchSize: z.number().int().min(1).max(65_536),
    learningRate: z.number().gt(0).max(100),
    momentum: z.number().min(0).lt(1),
    /**
     * Learning rate schedule over the swarm's samples, from 0 to `limits.samples`. `warmup-stable-decay` starts to
     * decay once pruning is complete.
     */
    schedule: z.enum(['constant', 'step', 'linear', 'cosine', 'warmup-stable-decay']),
    /** Maximum gradient norm of a minibatch. Null disables gradient clipping. */
    clipNorm: z.number().gt(0).max(1e6).nullable(),
    /** L1 penalty on weight matrices. It applies until pruning is complete, and shrinks the weights to be pruned. */
    l1: z.number().min(0).max(1),
    optimizer: registeredName,
    /** Weight decay on weight matrices and embeddings, multiplied by the learning rate. */
    weightDecay: z.number().min(0).max(1),
    /** AdamW's decay rate for the second moment. */
    beta2: z.number().min(0).lt(1),
    /** Fraction of the run over which the learning rate warms up. */
    warmup: z.number().min(0).lt(1),
    /** Whether rounds that seem to diverge are discarded. */
    guard: z.boolean(),
  }),
  /** `checkManifest` narrows this to the settings of the strategy. */
  exchange: givenExchangeSchema,
  /** Written only by `upgradeManifest`, if it has dropped settings without effect. See `acceptedDigests`. */
  storedExchange: z.record(z.string(), z.unknown()).optional(),
  /**
   * How each peer compresses its own model. May differ between peers. Most fields accept a list, whose values are
   * assigned to the shards round-robin.
   */
  compression: z.strictObject({
    enabled: z.boolean(),
    /** A size limit for the model file, or an acceptable loss in score. The fields below are then derived from it. */
    goal: z.union([goalText, z.array(goalText).min(1).max(MAX_PEERS)]).optional(),
    /** Fraction of the weight matrix entries that remain after pruning. */
    density: z.union([fraction, z.array(fraction).min(1).max(MAX_PEERS)]),
    /** Number of quantization levels per weight matrix. Null disables quantization. */
    levels: z.union([levels, z.array(levels).min(1).max(MAX_PEERS)]),
    /** The pruning and quantization methods. Both are optional. */
    pruner: namePerShard.optional(),
    quantizer: namePerShard.optional(),
    /** The regularizer that `training.l1` scales, and the entropy coder of the model file. Both are optional. */
    regularizer: namePerShard.optional(),
    coder: namePerShard.optional(),
    /**
     * Number of steps to distill the full model into the compressed one after training. Defaults to 0, unless the goal
     * is an acceptable loss in score.
     */
    distillation: z.union([steps, z.array(steps).min(1).max(MAX_PEERS)]).optional(),
    /** The values of the parameters of a user's pruners and quantizers. */
    parameters: exchangeSchema.shape.parameters,
  }),
  /** Identifies the code of the run's own methods, whose names begin with `custom:`. See `MethodCode`. */
  code: z.strictObject({ sha256 }).optional(),
  evaluation: evaluationSchema,
  target: targetSchema,
  limits: limitsSchema,
  /** The compute backend. Null selects the best available one. May differ between peers. */
  backend: z.enum(backendNames).nullable(),
});

export type Manifest = Omit<z.infer<typeof manifestSchema>, 'exchange' | 'code'> & {
  exchange: Exchange;
  code?: MethodCode | undefined;
};

/** The `compression` of a run without any. */
export const UNCOMPRESSED = { enabled: false, density: 1, levels: null };

/** Validates a manifest of the current version. Throws CONFIG_INVALID. */
export function checkManifest(json: unknown, checked: Checked): Manifest {
  const manifest = check(manifestSchema, json, checked);
  requireOwnSettings(manifest.exchange);
  const exchange = resolveExchange(manifest.exchange);
  const missing = Object.keys(exchange).find((field) => Reflect.get(manifest.exchange, field) === undefined);
  if (missing === undefined) return { ...manifest, exchange };
  throw configError(`exchange.${missing}`, `is missing in ${checked.name}`, checked.hint(`exchange.${missing}`));
}

/** Initial weights may have been trained on the same data, and would then know all of its training samples. */
export function validationSourceOf({ start }: { readonly start: unknown }): 'train' | 'test' {
  return start === null ? 'train' : 'test';
}

/** Returns the manifest with or without a validation split. */
export function withValidationSplit(manifest: Manifest, hasSplit: boolean): Manifest {
  const { validation: _, ...data } = manifest.data;
  return { ...manifest, data: hasSplit ? { ...data, validation: validationSourceOf(manifest) } : data };
}

/** Returns the manifest with `start.path` resolved against `folder`, the directory of the manifest file. */
export function resolveManifestPaths(folder: string, manifest: Manifest): Manifest {
  const { start } = manifest;
  return start === null ? manifest : { ...manifest, start: { ...start, path: resolve(folder, start.path) } };
}
