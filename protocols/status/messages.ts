import * as z from 'zod';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { packTuple } from '../flat-tuple.ts';
import { countField, decodeTuple, hexField, MAX_COUNT, peerNameField, vectorField } from '../tuples.ts';
import {
  SKETCH_VALUES,
  STATUS_MAX_ABSENT_SHARDS,
  STATUS_MAX_ACCUSED,
  STATUS_MAX_ADDRESSES,
  STATUS_MAX_BYTES,
  STATUS_MAX_ORIGINS,
} from './constants.ts';
import { type DataLedger, encodeLedger, ledgerField, STATUS_MAX_LANES } from './data-ledger.ts';

/** The lifecycle states of a peer, in order. */
export const peerStates = ['joining', 'ready', 'training', 'finishing', 'left'] as const;
export type PeerState = (typeof peerStates)[number];

/** The flags of `FinalStatus`. */
const AVERAGES = 1;
const COMPRESSED = 2;
const LOADED_MODEL = 4;
const LOAD_PHASES = { loaded: 8, ready: 16 };
const LOCAL_BUFFERS = 32;
const LATE = 64;

/** Digests of the parts of a model that are not in the shared sum. See `SharedTensors.finalDigests`. */
export interface FinalDigests {
  readonly start: string;
  readonly changed: string | null;
  readonly buffers: string;
}

/** The loss of a peer's best model, and the number of sites that have scored it together. */
export interface BestScore {
  readonly loss: number;
  readonly sites: number;
}

export interface FinalStatus extends FinalDigests {
  /** See `FinalAverage`. */
  readonly averages: boolean;
  readonly hasLoadedModel?: boolean;
  /** See `LateUpdates`. */
  readonly isLate?: boolean;
  /** The buffers of a compressed replica fit only its own weights, so it neither copies nor offers any. */
  readonly isCompressed: boolean;
  /** Set if the peer's loop wants to end with the best model of all peers. */
  readonly best?: BestScore | undefined;
}

/** The work that own loops with `maxSteps` share: `maxSteps` steps of `peers` peers, from `firstStep` on. */
export interface ScheduleTerms {
  readonly maxSteps: number;
  readonly peers: number;
  readonly firstStep: number;
  /** The batch size that counts as one step, or null if every step does. */
  readonly batchSize: number | null;
}

/** The steps that do not count toward `maxSteps`: those of `earlier` stalls, and all `since` this count. */
export interface IdleSteps {
  readonly earlier: number;
  readonly since: number | null;
}

export const MAX_DATA_FIELDS = 6;

export const FRAMEWORKS = ['torch', 'jax', 'mlx', 'keras'] as const;

/** A summary of the data set that a loop splits among the peers, which all of them must have. */
export interface DataSketch {
  /** Each framework holds the same data in its own form, so only sketches of one framework can be compared. */
  readonly framework: (typeof FRAMEWORKS)[number];
  readonly samples: number;
  /** Two random projections of each field of some samples, or null for a field with random augmentation. */
  readonly fields: readonly (readonly [number, number] | null)[];
}

export const dataFieldsSchema = z.array(z.tuple([z.int32(), z.int32()]).nullable()).max(MAX_DATA_FIELDS);

/** The fields that only the peer of a user's own loop sends. */
export interface LoopStatus {
  /** Whether some peer has stopped the run for all. */
  readonly isDone: boolean;
  /** A sketch of the peer's first gradient, once it has one. */
  readonly sketch: readonly number[] | null;
  /** Null unless the peer is finishing together with the others, or has done so. */
  readonly final: FinalStatus | null;
  /** The typical size of the optimizer steps, relative to the weights. Null if it is not known. */
  readonly stepSize: number | null;
  /** The samples in one optimizer step. Null if the loop has not said. */
  readonly batchSize: number | null;
  /** Whether the loop keeps its own buffers at the end. */
  readonly hasLocalBuffers?: boolean;
  /** Null for a loop that counts only its own steps. */
  readonly schedule: ScheduleTerms | null;
  readonly idle?: IdleSteps | undefined;
  /** Omitted unless the loop has split its data. */
  readonly data?: DataSketch | undefined;
  /** Set while the peers average weights that their loops have loaded. See `LoadedWeights`. */
  readonly loadPhase?: keyof typeof LOAD_PHASES | undefined;
}

/** A replica is `common` while all peers train the same one. A `private` one publishes nothing. */
const replicaStages = ['common', 'distinct', 'private'] as const;
export type ReplicaStage = (typeof replicaStages)[number];

/** The status message that each peer broadcasts about itself. */
export interface Status {
  readonly origin: OriginKey;
  readonly state: PeerState;
  /** Index of the data shard that the peer trains on, or null if none is assigned yet. */
  readonly shard: number | null;
  /** Send time, by the sender's clock. */
  readonly sentAtMs: number;
  readonly samples: number;
  /** Number of updates that the peer has published. */
  readonly published: number;
  /** The swarm's sample count when the shared weights last met the target on the full test set, or null if never. */
  readonly confirmedAtSamples: number | null;
  /** Addresses at which the peer can be dialed, each ending in its name. */
  readonly addresses: readonly string[];
  /**
   * Number of applied updates and the digest of their version vector. Sent only once the peer is finishing, so that
   * peers can wait until they all have the same updates.
   */
  readonly applied: { readonly updates: number; readonly digest: string } | null;
  /**
   * The full version vector, for peers that do not know every origin. Sent only with `applied`, and never in the gossip
   * topology.
   */
  readonly vector: readonly (readonly [OriginKey, number])[] | null;
  /** Digest of the peer's data set. Null until the data is loaded, and for data generated from the manifest. */
  readonly dataDigest: string | null;
  /** The bytes per second that the peer can upload, by its measurements and its budget. Omitted until it is known. */
  readonly capacity?: number | undefined;
  /** The node from which the other peers should take this peer's updates. Omitted if that is the peer itself. */
  readonly forwarder?: PeerName | undefined;
  /** Peers whose updates this peer's poisoning detector has flagged (untrusted swarms only). Omitted if empty. */
  readonly accused?: readonly PeerName[] | undefined;
  /** How much the peer finds the shards in conflict, from 0 to 1 in `CONFLICT_LEVELS` steps. Omitted if it is 0. */
  readonly conflict?: number | undefined;
  /** Omitted unless the peer compresses its replica. See `ReplicaSchedule`. */
  readonly replica?: { readonly bitsPerWeight: number; readonly stage: ReplicaStage } | undefined;
  /** See `CompressionSchedule.earlyStart`. Omitted if that is null. */
  readonly compressionStart?: number | undefined;
  /** The size of the peer's training set. Omitted unless sites count by their sizes. See `SiteWeights`. */
  readonly siteSamples?: number | undefined;
  /** Whether the run has reached `limits.seconds`. Omitted if it has not. */
  readonly isOvertime?: boolean | undefined;
  /** The shards whose data the model lacks, by the peer's own count. Omitted if empty, and before the peer finishes. */
  readonly absentShards?: readonly number[] | undefined;
  /** Omitted unless the peer has trained on shared data. */
  readonly data?: DataLedger | undefined;
  readonly loop?: LoopStatus | undefined;
}

const VERSION = 5;
export const CONFLICT_LEVELS = 4;
const FLOAT_BYTES = 4;
const shardField = z.uint32().max(MAX_PEERS - 1);
const batchSizeField = z.number().min(1).max(MAX_COUNT).nullable();
const scheduleField = z
  .tuple([countField, z.int().min(1).max(MAX_PEERS), countField, batchSizeField])
  .transform(([maxSteps, peers, firstStep, batchSize]): ScheduleTerms => ({ maxSteps, peers, firstStep, batchSize }));
// The pairs are flattened, because a message cannot nest its lists any deeper.
const dataField = z
  .tuple([z.int(), countField], z.int32().nullable())
  .transform(([index, samples, ...values]) => {
    const pairs = Array.from({ length: Math.ceil(values.length / 2) }, (_, at) => values.slice(2 * at, 2 * at + 2));
    return { framework: FRAMEWORKS[index], samples, fields: pairs.map((pair) => (pair[0] === null ? null : pair)) };
  })
  .pipe(z.object({ framework: z.enum(FRAMEWORKS), samples: z.number(), fields: dataFieldsSchema }));
const loopField = z
  .tuple([
    z.int().min(0).max(1),
    hexField(FLOAT_BYTES * SKETCH_VALUES).nullable(),
    z.tuple([hexField(8), hexField(8).nullable(), hexField(8)]).nullable(),
    z
      .int()
      .min(0)
      .max(AVERAGES | COMPRESSED | LOADED_MODEL | LOAD_PHASES.ready | LOCAL_BUFFERS | LATE),
    z.number().positive().nullable(),
    batchSizeField,
    scheduleField.nullable(),
    z.tuple([z.number(), countField]).nullable().optional(),
    z.tuple([countField, countField.nullable()]).nullable().optional(),
    dataField.optional(),
  ])
  .transform(([done, sketch, digests, flags, stepSize, batchSize, schedule, best = null, idle, data]): LoopStatus => {
    const floats = sketch === null ? null : new Float32Array(Uint8Array.from(Buffer.from(sketch, 'hex')).buffer);
    const loadPhase = (['loaded', 'ready'] as const).find((phase) => flags & LOAD_PHASES[phase]);
    return {
      isDone: done === 1,
      sketch: floats && [...floats],
      final:
        digests === null
          ? null
          : {
              start: digests[0],
              changed: digests[1],
              buffers: digests[2],
              averages: (flags & AVERAGES) > 0,
              ...((flags & LOADED_MODEL) > 0 && { hasLoadedModel: true }),
              ...((flags & LATE) > 0 && { isLate: true }),
              isCompressed: (flags & COMPRESSED) > 0,
              ...(best !== null && { best: { loss: best[0], sites: best[1] } }),
            },
      stepSize,
      batchSize,
      schedule,
      ...((flags & LOCAL_BUFFERS) > 0 && { hasLocalBuffers: true }),
      ...(idle && { idle: { earlier: idle[0], since: idle[1] } }),
      ...(data && { data }),
      ...(loadPhase && { loadPhase }),
    };
  });
const schema = z.tuple([
  z.literal(VERSION),
  hexField(8),
  z.uint32().max(peerStates.length - 1),
  shardField.nullable(),
  countField,
  countField,
  countField,
  countField.nullable(),
  z.array(z.string().max(256)).max(STATUS_MAX_ADDRESSES),
  z.tuple([countField, hexField(16)]).nullable(),
  vectorField(STATUS_MAX_ORIGINS).nullable(),
  hexField(8).nullable().optional(),
  z.array(peerNameField).max(STATUS_MAX_ACCUSED).optional(),
  loopField.nullable().optional(),
  countField.nullable().optional(),
  peerNameField.nullable().optional(),
  z.int().min(1).max(CONFLICT_LEVELS).nullable().optional(),
  z
    .tuple([
      z.number().min(0),
      z
        .int()
        .min(0)
        .max(replicaStages.length - 1),
    ])
    .nullable()
    .optional(),
  countField.nullable().optional(),
  countField.nullable().optional(),
  z.literal(1).nullable().optional(),
  z.array(shardField).max(STATUS_MAX_ABSENT_SHARDS).optional(),
  ledgerField(STATUS_MAX_LANES).optional(),
]);

/** Encodes a status message. The author's name is stripped from the origin and addresses, as gossip supplies it. */
export function encodeStatus(status: Status): Uint8Array {
  const { origin, state, shard, sentAtMs, samples, published, confirmedAtSamples } = status;
  const { addresses, applied, vector, dataDigest, accused = [], loop, capacity, forwarder, conflict, replica } = status;
  const optional = [
    bytesOfHex(dataDigest),
    accused.slice(0, STATUS_MAX_ACCUSED),
    loop ? encodeLoop(loop) : null,
    capacity === undefined ? null : Math.min(MAX_COUNT, Math.round(capacity)),
    forwarder ?? null,
    conflict ? conflict * CONFLICT_LEVELS : null,
    replica ? [replica.bitsPerWeight, replicaStages.indexOf(replica.stage)] : null,
    status.compressionStart ?? null,
    status.siteSamples ?? null,
    status.isOvertime ? 1 : null,
    status.absentShards?.slice(0, STATUS_MAX_ABSENT_SHARDS) ?? [],
    status.data ? encodeLedger(status.data) : null,
  ];
  const present = 1 + optional.findLastIndex((field) => (Array.isArray(field) ? field.length > 0 : field !== null));
  const name = peerOf(origin);
  return packTuple([
    VERSION,
    Buffer.from(origin.slice(name.length + 1), 'hex'),
    peerStates.indexOf(state),
    shard,
    Math.round(sentAtMs),
    samples,
    published,
    confirmedAtSamples,
    addresses.slice(0, STATUS_MAX_ADDRESSES).map((address) => address.slice(0, -name.length)),
    applied && [applied.updates, Buffer.from(applied.digest, 'hex')],
    vector?.slice(0, STATUS_MAX_ORIGINS) ?? null,
    ...optional.slice(0, present),
  ]);
}

function encodeLoop(loop: LoopStatus): unknown[] {
  const { isDone, sketch, final, stepSize, batchSize, schedule, idle, data, loadPhase } = loop;
  const floats = sketch && Buffer.from(Float32Array.from(sketch).buffer);
  const { averages = false, isCompressed = false } = final ?? {};
  const flags =
    (averages ? AVERAGES : 0) |
    (isCompressed ? COMPRESSED : 0) |
    (final?.hasLoadedModel ? LOADED_MODEL : 0) |
    (final?.isLate ? LATE : 0) |
    (loop.hasLocalBuffers ? LOCAL_BUFFERS : 0) |
    (loadPhase ? LOAD_PHASES[loadPhase] : 0);
  const terms = schedule && [schedule.maxSteps, schedule.peers, schedule.firstStep, schedule.batchSize];
  const optional = [
    final?.best ? [final.best.loss, final.best.sites] : null,
    idle ? [idle.earlier, idle.since] : null,
    data
      ? [FRAMEWORKS.indexOf(data.framework), data.samples, ...data.fields.flatMap((pair) => pair ?? [null, null])]
      : null,
  ];
  return [
    Number(isDone),
    floats,
    final && [final.start, final.changed, final.buffers].map(bytesOfHex),
    flags,
    stepSize,
    batchSize,
    terms,
    ...optional.slice(0, 1 + optional.findLastIndex((field) => field !== null)),
  ];
}

function bytesOfHex(hex: string | null): Uint8Array | null {
  return hex === null ? null : Buffer.from(hex, 'hex');
}

/** Decodes a status message from `author`. Throws MESSAGE_INVALID. */
export function decodeStatus(bytes: Uint8Array, author: PeerName): Status {
  const fields = decodeTuple('status', bytes, schema, STATUS_MAX_BYTES);
  const [, incarnation, state, shard, sentAtMs, samples, published, confirmedAtSamples, ...rest] = fields;
  const [addressPrefixes, appliedPair, vector, dataDigest = null, accused = [], ...more] = rest;
  const [loop, capacity, forwarder, conflict, replica, compressionStart, siteSamples, overtime, ...last] = more;
  const [absentShards, data] = last;
  const origin = `${author}/${incarnation}`;
  const addresses = addressPrefixes.map((prefix) => prefix + author);
  const applied = appliedPair && { updates: appliedPair[0], digest: appliedPair[1] };
  const progress = { samples, published, confirmedAtSamples, addresses, applied, vector, dataDigest };
  const optional = {
    ...(accused.length > 0 && { accused }),
    ...(loop && { loop }),
    ...(capacity && { capacity }),
    ...(forwarder && { forwarder }),
    ...(conflict && { conflict: conflict / CONFLICT_LEVELS }),
    ...(replica && { replica: { bitsPerWeight: replica[0], stage: replicaStages[replica[1]]! } }),
    ...(compressionStart && { compressionStart }),
    ...(siteSamples && { siteSamples }),
    ...(overtime && { isOvertime: true }),
    ...(absentShards?.length && { absentShards }),
    ...(data && { data }),
  };
  return { origin, state: peerStates[state]!, shard, sentAtMs, ...progress, ...optional };
}
