import { resolve } from 'node:path';
import * as z from 'zod';
import { MAX_LEVELS } from './compression/model/coded-tensor.ts';
import { backendNames } from './compute/compute.ts';
import { columnTypesSchema } from './data/tables/column-types.ts';
import { evaluationSchema, exchangeSchema, limitsSchema, MAX_PEERS, targetSchema } from './swarm-config.ts';

/** A student takes its steps at one go, while the other peers wait for its verdict. */
export const MAX_DISTILLATION_STEPS = 100_000;

const share = z.number().gt(0).lte(1);
const levels = z.number().int().min(2).max(MAX_LEVELS).nullable();
const steps = z.number().int().min(0).max(MAX_DISTILLATION_STEPS);
const count = z.number().int().positive().max(1e12);
/** Of something in a registry, which says what it knows. */
const registeredName = z.string().min(1).max(64);
/** See `fileGoal`. */
const goalText = z.string().max(40);
const dealtName = z.union([registeredName, z.array(registeredName).min(1).max(MAX_PEERS)]);

/** Another one with every change of the fields below: peers of two versions would not agree on them. */
export const MANIFEST_VERSION = 2;

/** What only some kinds of data know of (see `DataSource.options`); each is left out where it does not matter. */
const dataOptions = {
  /** The column of a table that is to be learned. */
  target: z.string().min(1).max(200).optional(),
  /** Types of a table's columns, by name, in place of the inferred ones. */
  columns: columnTypesSchema.optional(),
  /** Tokens of a text that a network sees at a time. */
  context: z.int().min(1).max(4096).optional(),
  /** `characters`, `bytes`, or the path of a `tokenizer.json`. */
  tokens: z.string().min(1).optional(),
  /** Height and width that pictures are brought to. */
  size: z.int().min(1).max(1024).optional(),
  /** Varies pictures in training: they are turned round and moved. */
  augment: z.boolean().optional(),
  /** `own`: every peer has training samples that nobody else has, at its own path; else all have the same, dealt out among them. */
  shards: z.enum(['split', 'own']).optional(),
  /** Where the samples lie that all are scored by, if each trains on its own. Not compared. */
  testPath: z.string().min(1).optional(),
  /** Names of all classes, if a peer may have only some of them. */
  classes: z.array(z.string().max(200)).min(1).max(65_536).optional(),
};

/** Everything that all peers of a run agree on; docs/scenarios.md tells each field, and what it is where left out. */
export const manifestSchema = z.strictObject({
  /** Version of this format. */
  murmuration: z.literal(MANIFEST_VERSION),
  name: z.string().regex(/^[a-z0-9][a-z0-9-]{0,63}$/, 'use lower-case letters, digits and dashes'),
  seed: z
    .number()
    .int()
    .min(0)
    .max(2 ** 32 - 1),
  /** Peers that the run is planned for; rounds start when they have all met. */
  peers: z.number().int().min(1).max(MAX_PEERS),
  model: z.strictObject({
    name: z.string().min(1).max(64),
    /** The `tf.LayersModel` without weights, as its `toJSON` gives it. */
    topology: z.record(z.string(), z.unknown()),
  }),
  /** The weights to begin with; null draws them from the seed. */
  start: z
    .strictObject({
      /** A `.mur` file, beside the manifest or wherever the path leads from there. Not compared. */
      path: z.string().min(1),
      /** Of the file, so that all begin with the same bits. */
      sha256: z.string().regex(/^[0-9a-f]{64}$/, 'must be 64 hexadecimal digits'),
    })
    .nullable(),
  /** What the network is trained for; left out for plain classification. */
  task: z
    .strictObject({
      name: registeredName,
      /** Share of each target that is spread over all classes. */
      labelSmoothing: z.number().min(0).lt(1).optional(),
      /** How much a sample of each class counts; `balanced` has all classes count alike. */
      classWeights: z.union([z.literal('balanced'), z.array(z.number().min(0).max(1e6)).min(1).max(65_536)]).optional(),
    })
    .optional(),
  data: z.strictObject({
    /** The name of a data source: `digits` is generated from the seed, `mnist` and `cifar10` are read from files. */
    kind: registeredName,
    /** A folder with the files; null takes the user's cache, filled from the data set's own home. Not compared. */
    path: z.string().nullable(),
    /** Samples to use, all where null. */
    train: count.nullable(),
    test: count.nullable(),
    /** Different labels in a peer's shard; null deals the samples evenly. */
    labelsPerPeer: z.number().int().min(1).max(256).nullable(),
    ...dataOptions,
  }),
  training: z.strictObject({
    batchSize: z.number().int().min(1).max(65_536),
    learningRate: z.number().gt(0).max(100),
    momentum: z.number().min(0).lt(1),
    /** How the rate goes with the swarm's samples, from 0 to `limits.samples`; the last one decays once replicas are pruned. */
    schedule: z.enum(['constant', 'step', 'linear', 'cosine', 'warmup-stable-decay']),
    /** Greatest norm of a minibatch's gradient; a longer one is cut to it. Null leaves all as they are. */
    clipNorm: z.number().gt(0).max(1e6).nullable(),
    /** L1 penalty on kernels, until replicas are pruned: what is to go is small by then. */
    l1: z.number().min(0).max(1),
    /** What turns gradients into steps; left out for `sgd`. */
    optimizer: registeredName.optional(),
    /** Pulls kernels and embeddings to zero, this share of the rate at each step; left out where nothing does. */
    weightDecay: z.number().min(0).max(1).optional(),
    /** How much AdamW remembers of the squares of gradients; left out for its usual 0.99. */
    beta2: z.number().min(0).lt(1).optional(),
    /** Share of the run in which the rate rises to what the schedule says; left out where it begins there. */
    warmup: z.number().min(0).lt(1).optional(),
  }),
  exchange: exchangeSchema,
  /** How small each peer keeps its own replica. Not compared: it is the peer's own affair. */
  compression: z.strictObject({
    enabled: z.boolean(),
    /** What a peer's file may take, or lose for being small; the fields below then follow. A list is dealt out as those are. */
    goal: z.union([goalText, z.array(goalText).min(1).max(MAX_PEERS)]).optional(),
    /** Share of all kernels' entries that is left in the end. A list is dealt out to the shards by turns. */
    density: z.union([share, z.array(share).min(1).max(MAX_PEERS)]),
    /** Different values in a kernel; null leaves all as they are. A list likewise. */
    levels: z.union([levels, z.array(levels).min(1).max(MAX_PEERS)]),
    /** How it chooses what to keep, and which values; left out for the usual ways. Lists likewise. */
    pruner: dealtName.optional(),
    quantizer: dealtName.optional(),
    /** What pulls weights to zero, by `training.l1`, and what writes the codes of its file; left out likewise, and lists, too. */
    regularizer: dealtName.optional(),
    coder: dealtName.optional(),
    /** Steps in which a peer's small replica learns from the whole one, in the end; 0 for none, and left out only a loss as the goal has some. A list likewise. */
    distillation: z.union([steps, z.array(steps).min(1).max(MAX_PEERS)]).optional(),
  }),
  evaluation: evaluationSchema,
  target: targetSchema,
  limits: limitsSchema,
  /** A backend to insist on; null takes the best present. Not compared: peers may differ. */
  backend: z.enum(backendNames).nullable(),
});

export type Manifest = z.infer<typeof manifestSchema>;

/** The manifest with the path of its start as it is on this machine: it counts from the folder that the manifest lies in. */
export function manifestIn(folder: string, manifest: Manifest): Manifest {
  const { start } = manifest;
  return start === null ? manifest : { ...manifest, start: { ...start, path: resolve(folder, start.path) } };
}
