import * as z from 'zod';
import { packTuple } from '../../protocols/flat-tuple.ts';
import { maxSnapshotBytes } from '../../protocols/snapshot/constants.ts';
import { decodeSnapshot, encodeSnapshot } from '../../protocols/snapshot/snapshot.ts';
import { countField, decodeTuple, vectorField } from '../../protocols/tuples.ts';
import type { SumSnapshot } from '../../src/sum/replicated-sum.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { ReplicaState } from './replica.ts';

/** The replica thread's part of a checkpoint. It omits the lookahead, which remembers at most a few rounds. */
export interface RunnerState {
  readonly replica: ReplicaState;
  /** The optimizer's buffers, concatenated. */
  readonly optimizer: Float32Array;
  /** The number of completed rounds, which determines the next partition to publish. */
  readonly round: number;
  /** The number of samples drawn from this peer's shard. */
  readonly drawn: number;
  /** The time of the checkpoint in milliseconds since the epoch. The residual is at least this old. */
  readonly atMs: number;
}

/** The values from the manifest that are needed to decode a state. */
export interface RunnerContext {
  /** The initial weights in fixed point. */
  readonly start: Int32Array;
  readonly hashSeed: number;
  /** The total length of the optimizer's buffers. */
  readonly optimizerSize: number;
}

/** The maximum number of optimizer state floats per parameter. It bounds the size of a checkpoint. */
export const MAX_STATE_PER_PARAMETER = 4;
const STATE_VERSION = 2;
/**
 * The maximum number of former origins in each of the two lists. A peer gains one with each restart, and with each
 * network partition that outlasts the update logs.
 */
export const MAX_FORMER = 4096;
/**
 * Space for everything but the snapshot and the float32 vectors: counters, former origins (160 bytes each), headers.
 */
const MAX_STATE_HEAD_BYTES = 2 ** 21;

const bytesField = z.instanceof(Uint8Array);
const schema = z.tuple([
  z.literal(STATE_VERSION),
  countField,
  countField,
  z.number().min(0),
  vectorField(MAX_FORMER),
  vectorField(MAX_FORMER),
  bytesField,
  bytesField,
  bytesField,
]);

/** Returns the maximum size of an encoded state for a model with this many parameters. */
export function maxStateBytes(parameters: number): number {
  return maxSnapshotBytes(parameters) + 4 * (1 + MAX_STATE_PER_PARAMETER) * parameters + MAX_STATE_HEAD_BYTES;
}

export function encodeRunnerState(
  { replica, optimizer, round, drawn, atMs }: RunnerState,
  start: Int32Array,
): Uint8Array {
  const { sum, residual } = replica;
  const snapshot = encodeSnapshot(sum, start);
  const abandoned = replica.abandoned.slice(-MAX_FORMER);
  const returned = replica.returned.slice(-MAX_FORMER);
  return packTuple([
    STATE_VERSION,
    round,
    drawn,
    atMs,
    abandoned,
    returned,
    bytesOfEntries(residual),
    bytesOfEntries(optimizer),
    snapshot,
  ]);
}

/** Throws MESSAGE_INVALID if the state is corrupt, belongs to a different model, or fails the fingerprint check. */
export function decodeRunnerState(bytes: Uint8Array, context: RunnerContext): RunnerState {
  const parameters = context.start.length;
  const fields = decodeTuple('checkpoint', bytes, schema, maxStateBytes(parameters));
  const [, round, drawn, atMs, abandoned, returned, residual, optimizer, snapshot] = fields;
  return {
    replica: {
      sum: decodeSnapshot(snapshot, context),
      residual: floatsOf('residual', residual, parameters),
      abandoned,
      returned,
    },
    optimizer: floatsOf('optimizer', optimizer, context.optimizerSize),
    round,
    drawn,
    atMs,
  };
}

/** Decodes only the shared sum of a state. Throws MESSAGE_INVALID. */
export function decodeSharedSum(bytes: Uint8Array, context: Omit<RunnerContext, 'optimizerSize'>): SumSnapshot {
  const fields = decodeTuple('checkpoint', bytes, schema, maxStateBytes(context.start.length));
  return decodeSnapshot(fields[8], context);
}

export function joinVectors(vectors: readonly Float32Array[]): Float32Array {
  const joined = new Float32Array(vectors.reduce((sum, { length }) => sum + length, 0));
  let offset = 0;
  for (const vector of vectors) {
    joined.set(vector, offset);
    offset += vector.length;
  }
  return joined;
}

/** Copies `joined` back into `vectors`. This is the inverse of `joinVectors`. */
export function splitInto(vectors: readonly Float32Array[], joined: Float32Array): void {
  let offset = 0;
  for (const vector of vectors) {
    vector.set(joined.subarray(offset, offset + vector.length));
    offset += vector.length;
  }
}

function floatsOf(field: string, bytes: Uint8Array, count: number): Float32Array {
  if (bytes.length !== 4 * count) throw invalidCheckpoint(field, `does not have the expected ${count} entries`);
  // Copy the bytes, because a Float32Array must be aligned to 4 bytes.
  const floats = new Float32Array(new Uint8Array(bytes).buffer);
  if (!floats.every(Number.isFinite)) throw invalidCheckpoint(field, 'contains NaN or infinity');
  return floats;
}

export function invalidCheckpoint(field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'checkpoint', field, problem });
}
