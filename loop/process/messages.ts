import * as z from 'zod';
import type { Collected } from '../../peer/accumulator/vectors/collect-entries.ts';
import { CHUNK_VALUES } from '../../peer/accumulator/vectors/replica-weights.ts';
import type { Deal } from '../../peer/data/lanes.ts';
import { MAX_LOGGED_NAME_LENGTH, MAX_LOGGED_NAMES } from '../../peer/events/events.ts';
import type { DataShare } from '../../peer/membership/shard-coverage.ts';
import type { VariateOrders } from '../../peer/sync/variates/control-variates.ts';
import { MAX_SCORE_NAME_LENGTH, MAX_SCORES } from '../../protocols/evaluation/messages.ts';
import { MAX_DATA_SETS } from '../../protocols/status/data-ledger.ts';
import { dataFieldsSchema, FRAMEWORKS, MAX_DATA_FIELDS } from '../../protocols/status/messages.ts';
import { MAX_RUN_NAME_LENGTH, MAX_TENSORS } from '../../protocols/tensors/messages.ts';
import { check } from '../../src/config/check.ts';
import type { IntegerGrid } from '../../src/formats/mur/named/header.ts';
import { halfPrecisions } from '../../src/kernels/halves.ts';
import type { Failure } from '../../src/support/errors.ts';
import type { Pooled } from '../sidecar/evaluation/loop-evaluation.ts';
import type { ProbeRequest } from '../sidecar/guards/loop-probe.ts';
import { observations } from '../sidecar/guards/mistakes.ts';
import type { SwarmProgress } from '../sidecar/loop-schedule.ts';
import { tensorsSchema } from '../sidecar/model-layout.ts';
import { CHUNK_ENTRIES } from '../sidecar/syncing/entry-chunks.ts';
import type { SyncPlan } from '../sidecar/syncing/loop-sync.ts';
import { loopOptionsSchema } from './loop-options.ts';

/** The version of the protocol between a client and its sidecar. See README.md. */
export const SIDECAR_PROTOCOL_VERSION = 19;
/** The number of chunks in the transfer buffer, and thus in flight. */
export const BUFFER_SLOTS = 4;
/** The words in a slot. Each request wakes both processes, which costs as much as moving 100,000 values. */
export const SLOT_VALUES = 2 ** 20;
/** The most entries of a gradient that a client may send for the batch sketch. */
const MAX_GRADIENT_ENTRIES = 4096;

/** A longer reason for leaving is truncated. */
const MAX_REASON_LENGTH = 1000;

/** The number of minibatches on which a loop tests the updates of untrusted peers. */
export const PROBE_BATCHES = 16;

const count = z.int().min(0);
const chunk = { slot: count.max(BUFFER_SLOTS - 1), offset: count, count: count.max(SLOT_VALUES) };

/** The largest optimizer step since the last sync, if the client can measure it. See `relativeStep`. */
const stepSize = z.number().min(0).nullable().optional();

/** A client has one stage, or two on an accelerator. */
const stage = count.max(1);

const lanes = z
  .array(z.tuple([count, count, count]).readonly())
  .min(1)
  .readonly();
/** See `DataReport`. */
const data = z
  .strictObject({
    sets: z
      .array(z.strictObject({ size: count, ordinal: count, itemsPerStep: z.number().min(0), lanes }))
      .max(MAX_DATA_SETS)
      .readonly(),
    busy: z.array(count).readonly(),
    furtherSteps: count.optional(),
  })
  .optional();

/** See `SyncedSteps`. */
const synced = {
  steps: count,
  data,
  optimizer: z.enum(['linear', 'adaptive']),
  gradient: z.array(z.number()).max(MAX_GRADIENT_ENTRIES),
};

/** See `UntrainedTensors`. */
const untrained = { tensors: tensorsSchema, changed: z.array(z.string()).max(MAX_TENSORS) };
/** Whether the loop is being stopped, and must not wait for the other peers. */
const isInterrupted = z.boolean();

export const requestSchema = z.discriminatedUnion('op', [
  z.strictObject({
    op: z.literal('open'),
    version: z.literal(SIDECAR_PROTOCOL_VERSION),
    framework: z.string().max(64),
    script: z.string().max(MAX_RUN_NAME_LENGTH),
    /** False if the loop keeps its buffers local, and so does not list them. */
    broadcastsBuffers: z.boolean(),
    /** Whether the launcher's ranks belong to a process group inside this peer, and so say nothing about the swarm. */
    inGroup: z.boolean(),
    /** Whether the trainable tensors are on an accelerator. */
    isAccelerated: z.boolean().optional(),
    /** How many runs the client's process has finished. */
    finishedRuns: count.optional(),
    /** See `SidecarInit`. */
    plannedSteps: count.nullable().optional(),
    /** Whether an earlier process of the script has begun the run after this one. */
    hasLaterRun: z.boolean().optional(),
    options: loopOptionsSchema,
    tensors: tensorsSchema,
  }),
  z.strictObject({
    op: z.literal('upload'),
    region: z.enum(['start', 'constants', 'weights', 'declined', 'buffers', 'variates', 'replica', 'loaded']),
    ...chunk,
    stepSize,
    /** Those of the order that `variates` answers. */
    ranks: z.array(count).max(MAX_TENSORS).optional(),
  }),
  z.strictObject({
    op: z.literal('download'),
    region: z.enum([
      'constants',
      'weights',
      'shared',
      'buffers',
      'probe',
      'current',
      'variates',
      'replica',
      'evaluated',
      'best',
    ]),
    ...chunk,
  }),
  /** See `LearningRule.setGradient`. */
  z.strictObject({ op: z.literal('gradient'), slot: chunk.slot, tensor: count, count: count.min(1).max(CHUNK_VALUES) }),
  /** See `LoopSync.collect`. Without a stage, the entries go to the first slot. */
  z.strictObject({ op: z.literal('collect'), stage: stage.nullable(), from: count, isEarly: z.boolean() }),
  z.strictObject({
    op: z.literal('decline'),
    slot: chunk.slot,
    pieces: z.array(z.strictObject({ tensor: count, count: count.max(CHUNK_ENTRIES) })).max(MAX_TENSORS),
  }),
  z.strictObject({ op: z.literal('join') }),
  z.strictObject({ op: z.literal('step'), steps: count, learningRate: z.number().nullable().optional() }),
  z.strictObject({ op: z.literal('sync'), ...synced }),
  z.strictObject({ op: z.literal('rate'), learningRate: z.number().min(0) }),
  /** See `LoadedWeights`. */
  z.strictObject({ op: z.literal('load'), steps: count }),
  z.strictObject({ op: z.literal('settle'), steps: count.nullable() }),
  z.strictObject({
    op: z.literal('map'),
    stage,
    part: z.enum(['weights', 'halves', 'indices', 'values']),
    path: z.string(),
  }),
  z.strictObject({
    op: z.literal('exchange'),
    stage,
    offset: count,
    count,
    stepSize,
    ...synced,
    blockedMs: z.number().min(0),
    waitedMs: z.number().min(0),
    /** See `ChangedRows`. The indices are 32-bit words in base64. */
    rows: z.array(z.tuple([count, z.string()])).max(MAX_TENSORS),
    /** See `HalfRun`. */
    halves: z.array(z.tuple([count, count, z.enum(halfPrecisions)])).max(MAX_TENSORS),
    /** Whether to `collect` early afterward. */
    collects: z.boolean(),
  }),
  z.strictObject({
    op: z.literal('log'),
    steps: count,
    values: z
      .record(z.string().max(MAX_LOGGED_NAME_LENGTH), z.number())
      .refine((values) => Object.keys(values).length <= MAX_LOGGED_NAMES, `at most ${MAX_LOGGED_NAMES} values`),
  }),
  z.strictObject({ op: z.literal('probe'), losses: z.array(z.number()).max(PROBE_BATCHES) }),
  z.strictObject({ op: z.literal('prepare'), ...untrained }),
  z.strictObject({ op: z.literal('meet'), isInterrupted, timeout: z.number().min(0).nullable() }),
  z.strictObject({
    op: z.literal('pool'),
    isInterrupted,
    steps: count,
    progress: count,
    weight: z.number().min(0).max(Number.MAX_SAFE_INTEGER),
    scores: z
      .record(z.string().max(MAX_SCORE_NAME_LENGTH), z.number())
      .refine((scores) => Object.keys(scores).length <= MAX_SCORES, `at most ${MAX_SCORES} scores`),
    /** The names of all scores, including those that are not finite. */
    names: z.array(z.string().max(MAX_SCORE_NAME_LENGTH)).max(MAX_SCORES),
  }),
  z.strictObject({ op: z.literal('stop') }),
  z.strictObject({ op: z.literal('warn'), code: z.string().regex(/^[A-Z_]{1,64}$/), message: z.string() }),
  z.strictObject({
    op: z.literal('data'),
    framework: z.enum(FRAMEWORKS),
    samples: count,
    fields: dataFieldsSchema,
    names: z.array(z.string().max(128)).max(MAX_DATA_FIELDS),
  }),
  z.strictObject({ op: z.literal('observe'), observation: z.enum(observations) }),
  z.strictObject({
    op: z.literal('scale'),
    /** Null for a normalized optimizer. See `SgdMeasures`. */
    sgd: z
      .strictObject({
        loss: z.number(),
        squares: z.number().nullable(),
        effectiveRate: z.number(),
        hasBatchNorm: z.boolean(),
      })
      .nullable(),
  }),
  z.strictObject({
    op: z.literal('end'),
    steps: count,
    data,
    /** Whether the loop has trained on a share that it indexes itself, of which there is no account. */
    hasFixedShare: z.boolean().optional(),
    blockedMs: z.number().min(0).optional(),
    ...untrained,
    /** See `BestModel`. */
    best: z.strictObject({ loss: z.number(), hasWeights: z.boolean() }).nullable().optional(),
  }),
  z.strictObject({ op: z.literal('finish'), timeout: z.number().min(0).nullable(), sharesData: z.boolean() }),
]);
export type Request = z.input<typeof requestSchema>;
export type RequestOf<Op> = Extract<Request, { op: Op }>;

/** The last line of a client that leaves. It overtakes any pending request, and has no response. */
export const departureSchema = z.strictObject({
  op: z.literal('leave'),
  reason: z.string().transform((text) => text.slice(0, MAX_REASON_LENGTH)),
});

/** What a finished peer reports to the user's loop. */
export interface LoopSummary {
  /** A hash of the shared weights. It is equal on all peers that have applied the same updates. */
  readonly fingerprint: string;
  /** A hash of the weights that this peer holds. It equals `fingerprint` unless the peer has compressed them. */
  readonly replicaFingerprint: string;
  /** Whether all peers that finished together hold the same model, apart from their own compression. If false, a warning gives the reason. */
  readonly complete: boolean;
  /** The number of optimizer steps that this process has taken. */
  readonly steps: number;
  /** The number of syncs, including those before a restart. */
  readonly syncs: number;
  /** All bytes that this peer has sent and received, including encryption and control messages. */
  readonly bytesSent: number;
  readonly bytesReceived: number;
  /** The total time for which syncs blocked the loop. */
  readonly blockedSeconds: number;
  /** The fraction of this replica's change since the start that the final model lacks. Above 0.01, a warning says why. */
  readonly unpublished: number;
  /** The codes of the warnings that the peer has given, such as `LINK_TOO_SLOW`. */
  readonly warnings: readonly string[];
}

/** The response to each request. Those that are not listed are empty. */
export interface Responses extends Readonly<Record<Request['op'], object>> {
  readonly open: {
    /** The path of the transfer buffer. The sidecar deletes the file at the next request. */
    readonly buffer: string;
    /** Whether the client has to report each step, and make no request in the background. */
    readonly isSimulated: boolean;
    readonly slots: number;
    readonly chunkValues: number;
    /** The most entries of a `collect`. Their indices begin the slot, and their values begin at this word. */
    readonly chunkEntries: number;
    /** The names of the tensors in each region, in order. The `start` and `shared` regions hold those of `weights`. */
    readonly regions: Readonly<Record<'weights' | 'constants', readonly string[]>>;
  };
  readonly collect: Collected;
  readonly join: {
    readonly shard: number;
    readonly peers: number;
    readonly step: number;
    readonly addresses: readonly string[];
    /** See `Sidecar.dataShare`. */
    readonly share: DataShare;
    /** See `LoopStart`. */
    readonly earlierSteps: number;
    /** The part of `step` that was spent on the shares of other peers. See `DataLedger`. */
    readonly furtherSteps: number;
    readonly hasNewConstants: boolean;
    /** Where the client keeps its part of a checkpoint. It restores that only if the peer has restored its own. */
    readonly state: { readonly folder: string; readonly isRestored: boolean } | null;
    readonly next: SyncPlan;
    readonly deal: Deal;
    readonly done: boolean;
    readonly progress: SwarmProgress | null;
  };
  readonly sync: {
    readonly next: SyncPlan;
    /** The lanes of split data to draw from. */
    readonly deal: Deal;
    /** Whether some peer has stopped the run, or the swarm has taken its `maxSteps`. */
    readonly done: boolean;
    /** Null without `maxSteps`. */
    readonly progress: SwarmProgress | null;
    /** Whether the steps were discarded. The optimizer's momentum should then be cleared. */
    readonly discarded: boolean;
    /** See `PartitionSync.isUncorrected`. The client knows why, and warns. */
    readonly isUncorrected: boolean;
    /** Whether to send `probe` requests before training on. */
    readonly probes: boolean;
    /** `size` is that of the `variates` region to download, if there is a correction. */
    readonly variates: VariateOrders & { readonly size: number };
  };
  /** `next` is null until the loop may sync again. */
  readonly settle: { readonly next: SyncPlan | null };
  readonly exchange: Responses['sync'] & { readonly collected: Collected };
  /** `next` is null after the last request. */
  readonly probe: { readonly next: ProbeRequest | null; readonly batches: number };
  /** The factor on a learning rate that is meant for the combined batch of all peers. */
  readonly scale: { readonly scale: number };
  /** See `LoopEvaluation.prepare`. */
  readonly prepare: { readonly names: readonly string[]; readonly local: readonly string[] };
  /** After an interruption, there is no model to download. */
  readonly meet: { readonly hasModel: boolean };
  readonly pool: Omit<Pooled, 'sites'> & { readonly shards: readonly number[]; readonly weight: number };
  /** `buffers` names the tensors to upload as that region, after downloading those of `best`. */
  readonly end: { readonly buffers: readonly string[]; readonly best: readonly string[] };
  readonly finish: {
    readonly summary: LoopSummary;
    /** The client throws this once it has downloaded the model. See `partialResult`. */
    readonly incomplete: FailureResponse['error'] | null;
    readonly isMain: boolean;
    /** The loss of the best model that the peers have offered, or null if none has. */
    readonly bestLoss: number | null;
    /** The event log, to which the client appends its `result` events after the sidecar has exited. */
    readonly results: { readonly file: string; readonly peer: string } | null;
    /** False after a timeout, in which case the loop keeps its weights. */
    readonly hasShared: boolean;
    /** How the tensors that were quantized to integers are grouped, by name. A model file stores them as such. */
    readonly grids: Readonly<Record<string, IntegerGrid>>;
    /** The tensors to download as the `buffers` region. */
    readonly buffers: readonly string[];
  };
}

/** Precedes a response once per second while a request of a process group is pending. */
export const HEARTBEAT = { waiting: true };
/** Well below any timeout of a process group, whose other ranks wait while rank 0 waits for its sidecar. */
export const HEARTBEAT_MS = 1_000;

/** The response to a request that failed. The sidecar exits after sending it. */
export interface FailureResponse {
  readonly error: { readonly message: string; readonly failure: Failure };
}

/** Throws CONFIG_INVALID, naming the option of `join` if one is at fault. */
export function parseRequest(value: unknown): z.output<typeof requestSchema> {
  const hint = (field: string) => `check the value of ${field.replace(/^options\./, '')}`;
  return check(requestSchema, value, { name: 'the request', hint });
}
