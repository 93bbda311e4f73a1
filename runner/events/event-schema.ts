import * as z from 'zod';
import {
  finalModels,
  limits,
  MAX_LOGGED_NAME_LENGTH,
  MAX_LOGGED_NAMES,
  type PeerEvent,
  transferContents,
} from '../../peer/events/events.ts';
import { paths } from '../../protocols/network.ts';
import { trafficKinds } from '../../protocols/traffic.ts';
import { backendNames } from '../../src/config/backends.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';

/** A string in a peer's event. The whole line is already limited in size. */
const text = z.string().max(10_000);
const total = z.number().min(0);
const share = z.number().min(0).max(1);
const quantiles = z.object({ p50: z.number(), p99: z.number() }).nullable();
const counts = z.record(text, total);

const footprint = z
  .object({
    sentByKind: z.record(z.enum(trafficKinds), total),
    headBytes: total.optional(),
    publishedBytes: total,
    publishedPayloadBytes: total,
    logBytes: total,
    connections: total,
    feeds: total,
    memory: z.object({ rssBytes: total, heapUsedBytes: total, externalBytes: total }).nullable(),
  })
  .nullable()
  .default(null);

/** An optional score. Some tasks and older peers omit it, and JSON encodes NaN as null. */
const score = z
  .number()
  .nullish()
  .transform((value) => value ?? undefined);
const scores = { accuracy: share.nullable(), loss: score, error: score };

const progress = z.object({
  round: total,
  samples: total,
  swarmSamples: total,
  samplesPerSecond: total,
  // JSON encodes a NaN loss as null.
  loss: z
    .number()
    .nullable()
    .transform((loss) => loss ?? Number.NaN),
  accuracy: share.nullable(),
  latentAccuracy: share.nullable(),
  score: z.number().nullable().optional(),
  bytesSent: total,
  bytesReceived: total,
  updateAgeSeconds: quantiles,
  published: total,
  applied: counts.nullable(),
  members: total,
  lookahead: text,
  gain: z.number().optional(),
  footprint,
  clockLeadsMs: z.record(text, z.number()).nullable().default(null),
  paths: z.record(text, z.enum(paths).nullable()).optional(),
  limit: z.enum(limits).optional(),
});

const report = z.object({
  rounds: total,
  samples: total,
  localSteps: total,
  trainingLoss: score,
  ...scores,
  latentAccuracy: share.nullable(),
  file: z.string().max(4096).nullable(),
  replicaBytes: total,
  isCompressed: z.boolean().optional(),
  denseBytes: total,
  computeSeconds: total,
  codecSeconds: total,
  evaluationSeconds: total,
  blockedSeconds: total,
  longestBlockSeconds: total,
  bytesSent: total,
  bytesReceived: total,
  updateAgeSeconds: quantiles,
  published: total,
  applied: counts,
  fingerprint: text,
  fingerprintHolds: z.boolean(),
  vector: counts,
  complete: z.boolean().optional(),
  cutOff: z.boolean().optional(),
  missingShards: z.array(total).optional(),
  model: z.enum(finalModels).optional(),
  deliveries: z.object({ received: total, relayed: total }).optional(),
  unpublished: share.optional(),
  departure: text.optional(),
  limit: z.enum(limits).optional(),
  invalidMessages: total,
  footprint,
});

export const ownLoopRunSchema = z.object({
  name: text,
  peers: z.int().min(1).max(MAX_PEERS),
  parameters: total,
  resumedAt: total.optional(),
  replica: text.optional(),
  initialWeights: text.optional(),
});

/** The frameworks that a user's own training loop reports as its backend. */
const ownLoopBackends = ['pytorch', 'jax', 'mlx', 'typescript'] as const;

const loggedValues = z
  .record(
    z.string().refine((name) => [...name].length <= MAX_LOGGED_NAME_LENGTH),
    z.number(),
  )
  .refine((values) => Object.keys(values).length <= MAX_LOGGED_NAMES);

const event = <T extends string, S extends z.ZodRawShape>(type: T, shape: S) =>
  z.object({ type: z.literal(type), atMs: z.number(), peer: text, ...shape });

/** The events that a peer process may print, one per line. Other lines are counted and dropped. */
export const peerEventSchema: z.ZodType<PeerEvent> = z.discriminatedUnion('type', [
  event('listening', {
    manifest: text.nullable().default(null),
    run: ownLoopRunSchema.optional(),
    shard: total.nullable(),
    addresses: z.array(text).max(256),
  }),
  event('ready', {
    shard: total.nullable().default(null),
    backend: z.enum([...backendNames, ...ownLoopBackends]),
    parameters: total,
    shardSamples: total,
    classCounts: counts.optional(),
    testSamples: total.nullable().default(null),
  }),
  event('member', {
    member: text,
    state: z.enum(['joined', 'silent', 'back', 'left']),
    shard: total.nullable().default(null),
    address: text.nullable().default(null),
  }),
  event('waiting', {
    members: total,
    planned: total,
    shards: z.array(total).max(MAX_PEERS),
    waitedSeconds: total,
    patienceSeconds: total,
    problem: text.optional(),
  }),
  event('started', {
    members: total,
    samples: total.optional(),
    swarmSamples: total.optional(),
    bytesSent: total.optional(),
  }),
  event('progress', { progress }),
  event('evaluation', {
    swarmSamples: total,
    ...scores,
    latentAccuracy: share.nullable(),
    whole: z.boolean(),
    tookSeconds: total,
    bytesSent: total,
  }),
  event('logged', {
    step: total,
    swarmSamples: total,
    bytesSent: total,
    values: loggedValues,
    isCompressed: z.boolean().optional(),
    skew: total.optional(),
    weight: z.number().min(0).optional(),
  }),
  event('result', { values: loggedValues, fileBytes: total.nullable() }),
  event('restored', { rounds: total, samples: total, tookSeconds: total }),
  event('checkpointed', { rounds: total, bytes: total, heldSeconds: total }),
  event('transferring', { source: text, bytes: total }),
  event('transfer', {
    direction: z.enum(['download', 'upload']),
    content: z.enum(transferContents),
    member: text.nullable(),
    shard: total.nullable(),
    bytes: total,
    totalBytes: total,
    secondsLeft: total,
  }),
  event('adopted', { source: text, bytes: total, seconds: total, putBack: total, lost: total, othersGivenUp: total }),
  event('forwarding', { forwarder: text.nullable() }),
  event('tuned', {
    localSteps: total,
    partitions: total,
    density: share,
    bitsPerParameter: total.optional(),
    waits: z.boolean().optional(),
    reason: z.enum(['egress', 'queue']),
    allowedBytesPerSecond: total,
    sentBytesPerSecond: total,
    ageSeconds: total,
    residueShare: share.optional(),
  }),
  event('compressing', { swarmSamples: total }),
  event('converged', { swarmSamples: total, bytesSent: total }),
  event('finishing', { reason: z.enum(['target', 'samples', 'seconds', 'asked', 'done']) }),
  event('warning', { code: text, message: text }),
  event('finished', { report }),
]);

/** Parses a line of a peer's output. Returns null if it is not a valid event. */
export function parseEvent(line: string): PeerEvent | null {
  return tryOrNull(() => peerEventSchema.safeParse(JSON.parse(line)).data) ?? null;
}
