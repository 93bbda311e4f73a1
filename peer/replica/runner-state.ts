import * as z from 'zod';
import { packTuple } from '../../protocols/flat-tuple.ts';
import { maxSnapshotBytes } from '../../protocols/snapshot/constants.ts';
import { decodeSnapshot, encodeSnapshot } from '../../protocols/snapshot/snapshot.ts';
import { countField, decodeTuple, vectorField } from '../../protocols/tuples.ts';
import type { SumSnapshot } from '../../src/sum/replicated-sum.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import { MurmurError } from '../../src/support/errors.ts';
import type { ReplicaState } from './replica.ts';

/** The replica side's part of a checkpoint. The lookahead starts anew: it has no memory, or one of a few rounds. */
export interface RunnerState {
  readonly replica: ReplicaState;
  /** The optimizer's vectors, one after the other. */
  readonly optimizer: Float32Array;
  /** Rounds so far: whose partition's turn it is. */
  readonly round: number;
  /** Samples drawn from this peer's shard. */
  readonly drawn: number;
  /** When it was made, in milliseconds since the epoch: what is residual is at least as old. */
  readonly atMs: number;
}

/** What follows from the manifest. */
export interface RunnerContext {
  /** What S starts from. */
  readonly start: Int32Array;
  readonly hashSeed: number;
  /** Numbers in all vectors of the optimizer. */
  readonly optimizerSize: number;
}

/** The most optimizer state per parameter, in floats. It bounds the size of a checkpoint. */
export const MAX_STATE_PER_PARAMETER = 4;
const STATE_VERSION = 2;
/** Former origins in either list: a peer has another after each restart, and each partition longer than the logs reach. */
const MAX_FORMER = 4096;
/** Beside the snapshot and the vectors of float32: numbers, former origins at 160 bytes each, heads of byte strings. */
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

/** The most that a state of so many parameters takes. */
export function maxStateBytes(parameters: number): number {
  return maxSnapshotBytes(parameters) + 4 * (1 + MAX_STATE_PER_PARAMETER) * parameters + MAX_STATE_HEAD_BYTES;
}

export function encodeRunnerState(
  { replica, optimizer, round, drawn, atMs }: RunnerState,
  start: Int32Array,
): Uint8Array {
  const { sum, residual } = replica;
  const snapshot = encodeSnapshot(sum, start);
  const givenUp = replica.givenUp.slice(-MAX_FORMER);
  const returned = replica.returned.slice(-MAX_FORMER);
  return packTuple([
    STATE_VERSION,
    round,
    drawn,
    atMs,
    givenUp,
    returned,
    bytesOfEntries(residual),
    bytesOfEntries(optimizer),
    snapshot,
  ]);
}

/** Throws MESSAGE_INVALID where it is not a sound state of this model, the fingerprint equation included. */
export function decodeRunnerState(bytes: Uint8Array, context: RunnerContext): RunnerState {
  const parameters = context.start.length;
  const fields = decodeTuple('checkpoint', bytes, schema, maxStateBytes(parameters));
  const [, round, drawn, atMs, givenUp, returned, residual, optimizer, snapshot] = fields;
  return {
    replica: {
      sum: decodeSnapshot(snapshot, context),
      residual: floatsOf('residual', residual, parameters),
      givenUp,
      returned,
    },
    optimizer: floatsOf('optimizer', optimizer, context.optimizerSize),
    round,
    drawn,
    atMs,
  };
}

/** Only the shared sum of a state. Throws MESSAGE_INVALID. */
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

/** The inverse of `joinVectors`: overwrites the vectors. */
export function splitInto(vectors: readonly Float32Array[], joined: Float32Array): void {
  let offset = 0;
  for (const vector of vectors) {
    vector.set(joined.subarray(offset, offset + vector.length));
    offset += vector.length;
  }
}

function floatsOf(field: string, bytes: Uint8Array, count: number): Float32Array {
  if (bytes.length !== 4 * count) throw invalidCheckpoint(field, `does not have ${count} entries`);
  // A copy of its own, for a view of the message may begin anywhere.
  const floats = new Float32Array(new Uint8Array(bytes).buffer);
  if (!floats.every(Number.isFinite)) throw invalidCheckpoint(field, 'holds what is no number');
  return floats;
}

export function invalidCheckpoint(field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'checkpoint', field, problem });
}
