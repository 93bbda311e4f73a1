import * as z from 'zod';
import { MAX_SAMPLES_PEERS } from '../../protocols/snapshot/constants.ts';
import { encodeLedger, LANES_PER_SHARE, ledgerField } from '../../protocols/status/data-ledger.ts';
import { decodeDescription, encodeDescription } from '../../protocols/tensors/messages.ts';
import { countField, hexField } from '../../protocols/tuples.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import { PIECE_BYTES, type ReadableBytes, sectionOf } from '../../src/support/spool.ts';
import {
  type Checkpoint,
  type CheckpointHead,
  invalidCheckpoint,
  MAX_FORMER,
  NO_METHODS,
  type SavedMethods,
  type SavedRun,
} from './checkpoint.ts';
import {
  bytesField,
  encodeHead,
  formerOriginsField,
  HASH_BYTES,
  MAGIC_BYTES,
  magicOf,
  samplesField,
  splitBody,
  splitHead,
  verifyHash,
  withHash,
} from './checkpoint-fields.ts';
import { openLoopCheckpoint, openTupleCheckpoint } from './released-formats.ts';

/** The first eight bytes of a checkpoint, which identify the format and its version. */
const MAGIC = 'MURMURC6';

const MAX_DIGEST_LENGTH = 256;

interface Format {
  /** Whether the SHA-256 follows the magic bytes and covers the rest. Otherwise it ends the file and covers all of it. */
  readonly hasLeadingHash: boolean;
  open(file: ReadableBytes, parameters: number): Checkpoint;
}

const formats = new Map<string, Format>([
  [MAGIC, { hasLeadingHash: false, open: openCurrent }],
  ['MURMURC5', { hasLeadingHash: false, open: openCurrent }],
  ['MURMURC4', { hasLeadingHash: false, open: openCurrent }],
  ['MURMURC3', { hasLeadingHash: true, open: (file, parameters) => openTupleCheckpoint(file, parameters, 3) }],
  ['MURMURC1', { hasLeadingHash: true, open: (file, parameters) => openTupleCheckpoint(file, parameters, 2) }],
  ['MURMURL1', { hasLeadingHash: false, open: openLoopCheckpoint }],
]);

const headSchema = z.tuple([
  // The manifest's digest and its JSON, or else null and the description of an own loop.
  hexField(HASH_BYTES).nullable(),
  bytesField,
  countField,
  countField,
  countField,
  samplesField,
  z.tuple([countField, countField, z.number().min(0)]),
  formerOriginsField,
  formerOriginsField,
  countField,
  countField,
  // Since version 5: the data's digest, the elapsed time, the sizes of the methods' states, the skew and the missed steps.
  z.string().max(MAX_DIGEST_LENGTH).nullable().optional(),
  z.number().min(0).nullable().optional(),
  z.tuple([countField, countField]).optional(),
  z.number().min(0).nullable().optional(),
  z
    .array(z.tuple([countField, countField]))
    .max(MAX_PEERS)
    .nullable()
    .optional(),
  // Since version 6: whether the peers disagreed at first, the account of shared data, and `holdsMerge`.
  z.literal([0, 1]).nullable().optional(),
  ledgerField(MAX_PEERS * LANES_PER_SHARE)
    .nullable()
    .optional(),
  z.literal([0, 1]).optional(),
]);

/** The part of a checkpoint that the accumulator provides. */
export interface CheckpointContent extends Pick<Checkpoint, 'progress' | 'abandoned' | 'returned' | 'holdsMerge'> {
  readonly residual: Float32Array;
  readonly optimizer: readonly Float32Array[];
  readonly methods?: SavedMethods;
  /** The pieces of a block snapshot of the shared sum. */
  readonly snapshot: Iterable<Uint8Array>;
}

/**
 * Encodes a checkpoint piece by piece: the magic bytes, the head and its length, the methods' states, the residual, the
 * optimizer state, the snapshot, and the SHA-256 of all that. The residual may change between two pieces, but
 * the shared sum must not.
 */
export function* encodeCheckpoint(head: CheckpointHead, content: CheckpointContent): Generator<Uint8Array> {
  yield* withHash(piecesOfCheckpoint(head, content));
}

/** Whether a file that begins with these bytes is a learner's checkpoint, or one of the current format. */
export function isCheckpoint(head: Uint8Array): boolean {
  return Buffer.from(head.subarray(0, MAGIC_BYTES - 1)).toString('latin1') === MAGIC.slice(0, -1);
}

/** Throws MESSAGE_INVALID if a checkpoint is truncated, corrupt, or in an unknown format. */
export function* verifyCheckpoint(file: ReadableBytes): SlicedTask {
  yield* verifyHash(file, formatOf(file).hasLeadingHash);
}

/**
 * Opens a verified checkpoint of any version. Throws MESSAGE_INVALID.
 *
 * @param parameters The size of this peer's model, which bounds what is read into memory.
 */
export function openCheckpoint(file: ReadableBytes, parameters: number): Checkpoint {
  return formatOf(file).open(file, parameters);
}

function formatOf(file: ReadableBytes): Format {
  const format = formats.get(magicOf(file));
  if (format !== undefined) return format;
  throw invalidCheckpoint('version', 'the file is not a checkpoint, or was written by a later release');
}

function* piecesOfCheckpoint({ run, ...head }: CheckpointHead, content: CheckpointContent): Generator<Uint8Array> {
  const { progress, residual, optimizer, methods = NO_METHODS } = content;
  const disagreed = head.absences?.disagreedAtFirst;
  const { skew = null, missedSteps = null } = head.absences ?? {};
  yield encodeHead(MAGIC, [
    run.kind === 'manifest' ? Buffer.from(run.digest, 'hex') : null,
    run.kind === 'manifest' ? Buffer.from(run.json!) : encodeDescription(run.description),
    head.shard,
    head.rounds,
    head.samples,
    head.samplesOfOthers.slice(0, MAX_SAMPLES_PEERS),
    [progress.round, progress.drawn, progress.atMs],
    content.abandoned.slice(-MAX_FORMER),
    content.returned.slice(-MAX_FORMER),
    residual.length,
    optimizer.reduce((sum, { length }) => sum + length, 0),
    head.dataDigest ?? null,
    run.kind === 'manifest' ? (run.elapsedMs ?? null) : null,
    [methods.strategy.length, methods.learner.length],
    skew,
    missedSteps,
    disagreed === undefined ? null : Number(disagreed),
    head.data ? encodeLedger(head.data) : null,
    content.holdsMerge ? 1 : 0,
  ]);
  yield* [methods.strategy, methods.learner].filter(({ length }) => length > 0);
  const floats = PIECE_BYTES / Float32Array.BYTES_PER_ELEMENT;
  for (const vector of [residual, ...optimizer]) {
    for (let at = 0; at < vector.length; at += floats) {
      // An own loop may change the residual while a piece is being written.
      const piece = vector === residual ? vector.slice(at, at + floats) : vector.subarray(at, at + floats);
      yield new Uint8Array(piece.buffer, piece.byteOffset, piece.byteLength);
    }
  }
  yield* content.snapshot;
}

function openCurrent(file: ReadableBytes): Checkpoint {
  const { fields, body } = splitHead(file, headSchema);
  const [digest, described, shard, rounds, samples, samplesOfOthers, [round, drawn, atMs], ...rest] = fields;
  const [abandoned, returned, parameters, optimizerSize, dataDigest, elapsedMs, methodSizes = [0, 0], ...more] = rest;
  const [skew = null, missedSteps, disagreed = null, data, merge] = more;
  const run: SavedRun =
    digest === null
      ? { kind: 'loop', description: decodeDescription(described) }
      : { kind: 'manifest', digest, json: Buffer.from(described).toString(), ...(elapsedMs && { elapsedMs }) };
  const head = {
    run,
    shard,
    rounds,
    samples,
    samplesOfOthers,
    ...(dataDigest && { dataDigest }),
    ...(missedSteps && {
      absences: { skew, missedSteps, ...(disagreed !== null && { disagreedAtFirst: disagreed === 1 }) },
    }),
    ...(data && { data }),
  };
  const [learnerAt, restAt] = [methodSizes[0], methodSizes[0] + methodSizes[1]];
  if (restAt > body.length) throw invalidCheckpoint('state', 'is truncated');
  const methods = { strategy: sectionOf(body, 0, learnerAt), learner: sectionOf(body, learnerAt, restAt) };
  const sections = splitBody(sectionOf(body, restAt, body.length), parameters, optimizerSize);
  return { head, progress: { round, drawn, atMs }, abandoned, returned, methods, holdsMerge: merge === 1, ...sections };
}
