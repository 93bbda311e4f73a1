import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import * as z from 'zod';
import { MAX_LEVELS } from './compression/replica/coded-tensor.ts';
import { backendNames } from './compute/compute.ts';
import { columnTypesSchema } from './datasets/table/column-types.ts';
import { metricNames } from './tasks/metrics.ts';

/** The most peers a run may expect; the direct topology is meant for about 16, gossip for hundreds and more. */
export const MAX_PEERS = 4096;
/** `topology: auto` is direct for so many planned peers: more would each hold a connection and a feed to every other one. */
const MAX_DIRECT_PEERS = 16;
/** Feeds of a peer in gossip: with eight, everybody is within a dozen hops in a swarm of a thousand. */
export const MAX_FEEDS = 8;
/** The most slices of the parameter vector: beyond it a partition of the smallest model would be empty. */
export const MAX_PARTITIONS = 65_536;
/** Statuses and words of what was taken go out whatever is published: no smaller budget can be kept. */
export const MIN_BUDGET_BYTES_PER_SECOND = 100;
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
  /** The column of a table that is to be learnt. */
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
  shards: z.enum(['dealt', 'own']).optional(),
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
    batch: z.number().int().min(1).max(65_536),
    rate: z.number().gt(0).max(100),
    momentum: z.number().min(0).lt(1),
    /** How the rate goes with the swarm's samples, from 0 to `limits.samples`; the last one decays once replicas are pruned. */
    schedule: z.enum(['constant', 'step', 'linear', 'cosine', 'warmup-stable-decay']),
    /** Greatest norm of a minibatch's gradient; a longer one is cut to it. Null leaves all as they are. */
    clipNorm: z.number().gt(0).max(1e6).nullable(),
    /** L1 penalty on kernels, until replicas are pruned: what is to go is small by then. */
    l1: z.number().min(0).max(1),
    /** What turns gradients into steps; left out for `sgd`. */
    optimiser: registeredName.optional(),
    /** Pulls kernels and embeddings to zero, this share of the rate at each step; left out where nothing does. */
    decay: z.number().min(0).max(1).optional(),
    /** How much AdamW remembers of the squares of gradients; left out for its usual 0.99. */
    beta2: z.number().min(0).lt(1).optional(),
    /** Share of the run in which the rate rises to what the schedule says; left out where it begins there. */
    warmup: z.number().min(0).lt(1).optional(),
  }),
  exchange: z.strictObject({
    /** How peers exchange what they learn. */
    strategy: registeredName,
    /** `auto` starts from the setting below and follows what is measured; there is no warm-up then. */
    control: z.enum(['fixed', 'auto']),
    /** What each peer may send on average, all protocols together, where `control` is `auto`; null: what its link carries. */
    budgetBytesPerSecond: z.number().min(MIN_BUDGET_BYTES_PER_SECOND).max(1e12).nullable(),
    /** H: minibatches between two publications. */
    localSteps: z.number().int().min(1).max(10_000),
    /** p: slices of the parameter vector, of which each round publishes one. */
    partitions: z.number().int().min(1).max(MAX_PARTITIONS),
    /** d: share of a partition's entries that a publication carries. */
    density: share,
    /** Densities of the first sweeps over all partitions, one after the other. */
    warmup: z.array(share).max(16),
    /** `auto`, `recent`, or the factor c on what is pending. */
    lookahead: z.union([z.enum(['auto', 'recent']), z.number().min(0).max(MAX_PEERS)]),
    /** `mean` multiplies steps by 1/n of the contributing peers, `sum` does not. */
    contribution: z.enum(['mean', 'sum']),
    /** A peer computes no further while a live subscriber has this many of its updates still to apply. */
    staleness: z.number().int().min(1).max(1_000_000),
    /** Who takes updates from whom: all from all, or each from a few that pass everybody's on; see protocols/updates. */
    topology: z.enum(['auto', 'direct', 'gossip']),
    /** Neighbours that a peer takes updates from in gossip, at a time. */
    feeds: z.number().int().min(2).max(MAX_FEEDS),
    /** The unit of fixed point is 2^-latticeBits. */
    latticeBits: z.number().int().min(8).max(28),
    /** Whether peers may be hostile: then each update is bounded and signed, and who does harm is expelled. Left out, all are trusted. */
    untrusted: z.boolean().optional(),
  }),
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
    quantiser: dealtName.optional(),
    /** What pulls weights to zero, by `training.l1`, and what writes the codes of its file; left out likewise, and lists, too. */
    regulariser: dealtName.optional(),
    coder: dealtName.optional(),
    /** Steps in which a peer's small replica learns from the whole one, in the end; 0 for none, and left out only a loss as the goal has some. A list likewise. */
    distillation: z.union([steps, z.array(steps).min(1).max(MAX_PEERS)]).optional(),
  }),
  evaluation: z.strictObject({
    /** Swarm samples between two evaluations of a peer. */
    everySamples: count,
    /** Held-out samples that stand in for the test set while running; the whole set confirms. */
    samples: count,
  }),
  target: z
    .strictObject({
      metric: z.enum(metricNames),
      /** An accuracy from above, a loss or an error from below; 1 and 0 have a run go on to its limits. */
      value: z.number().min(0).max(1e12),
      /** What a peer's replica may take in its file at that moment; null where its size does not matter. */
      replicaBytes: count.nullable(),
    })
    .refine(({ metric, value }) => metric !== 'accuracy' || (value > 0 && value <= 1), {
      path: ['value'],
      error: 'a number above 0 and at most 1',
    }),
  limits: z.strictObject({
    /** Samples of the whole swarm after which the run ends; also the horizon of the schedules. */
    samples: count,
    /** Seconds after which it ends in any case. */
    seconds: z
      .number()
      .gt(0)
      .max(30 * 86_400),
  }),
  /** A backend to insist on; null takes the best present. Not compared: peers may differ. */
  backend: z.enum(backendNames).nullable(),
});

export type Manifest = z.infer<typeof manifestSchema>;

/** The manifest with the path of its start as it is on this machine: it counts from the folder that the manifest lies in. */
export function manifestIn(folder: string, manifest: Manifest): Manifest {
  const { start } = manifest;
  return start === null ? manifest : { ...manifest, start: { ...start, path: resolve(folder, start.path) } };
}

/** Whether a run's peers take updates from a few neighbours each, rather than from everybody. */
export function isGossip({ peers, exchange }: Manifest): boolean {
  return exchange.topology === 'auto' ? peers > MAX_DIRECT_PEERS : exchange.topology === 'gossip';
}

/** Sections that peers must agree on, each with its own digest, so that a mismatch can be named. */
export const manifestSections = [
  'murmuration',
  'name',
  'seed',
  'peers',
  'model',
  'start',
  'data',
  'training',
  'exchange',
  'evaluation',
  'target',
  'limits',
] as const;
export type ManifestSection = (typeof manifestSections)[number];

/** SHA-256 of each compared section in canonical JSON; what is local to a machine (paths, backend) is left out. */
export function manifestDigests(manifest: Manifest): Record<ManifestSection, string> {
  let digests = digestsOf.get(manifest);
  if (digests === undefined) {
    digests = digestSections(manifest);
    digestsOf.set(manifest, digests);
  }
  return digests;
}

/** Kept: a simulation starts hundreds of peers on one manifest. */
const digestsOf = new WeakMap<Manifest, Record<ManifestSection, string>>();

function digestSections(manifest: Manifest): Record<ManifestSection, string> {
  const digests: Partial<Record<ManifestSection, string>> = {};
  for (const section of manifestSections) {
    digests[section] = createHash('sha256')
      .update(canonicalJson(comparedPart(manifest, section)))
      .digest('hex');
  }
  return digests as Record<ManifestSection, string>;
}

/** A section without the paths of this machine. */
function comparedPart(manifest: Manifest, section: ManifestSection): unknown {
  if (section === 'data') return { ...manifest.data, path: null, testPath: undefined };
  if (section === 'start') return manifest.start?.sha256 ?? null;
  // A section of its own would be one that former manifests lack.
  if (section === 'training' && manifest.task) return { ...manifest.training, task: manifest.task };
  return manifest[section];
}

/** One digest of all compared sections: the identity of a run, in hexadecimal. */
export function manifestDigest(manifest: Manifest): string {
  return createHash('sha256')
    .update(canonicalJson(manifestDigests(manifest)))
    .digest('hex');
}

/** JSON with sorted keys: equal values give equal text. */
export function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_key, part) =>
    part !== null && typeof part === 'object' && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([a], [b]) => (a < b ? -1 : 1)))
      : part,
  );
}
