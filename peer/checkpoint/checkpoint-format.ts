import { createHash } from 'node:crypto';
import * as z from 'zod';
import { packTuple } from '../../protocols/flat-tuple.ts';
import { MAX_SAMPLES_PEERS } from '../../protocols/snapshot/constants.ts';
import { countField, decodeTuple, peerNameField } from '../../protocols/tuples.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { invalidCheckpoint, maxStateBytes } from '../replica/runner-state.ts';

/** Everything that a peer needs to resume after a restart. */
export interface Checkpoint {
  /** The digest of the run's manifest. */
  readonly manifest: string;
  /** The manifest itself, to compare field by field on resume. Version 2 checkpoints lack it. */
  readonly manifestJson: string | null;
  readonly shard: number;
  readonly rounds: number;
  /** The number of samples that this peer has trained on, including those before any restart. */
  readonly samples: number;
  /** The last known sample counts of the other peers. */
  readonly samplesOfOthers: readonly (readonly [PeerName, number])[];
  /** The replica's encoded state, to be passed to `ReplicaHost.start`. */
  readonly replica: Uint8Array;
}

/** Storage for a peer's latest checkpoint. */
export interface CheckpointStore {
  /** The path of the checkpoint, for use in messages. */
  readonly place: string;
  /** Returns the latest checkpoint, or null if there is none. Throws if it is larger than `maxBytes`. */
  load(maxBytes: number): Promise<Uint8Array | null>;
  /** Atomically replaces the previous checkpoint. */
  save(checkpoint: Uint8Array): Promise<void>;
}

/** The first eight bytes of a checkpoint, which identify the format and its version. */
const MAGIC = Buffer.from('MURMURC3', 'latin1');
const VERSION_2_MAGIC = Buffer.from('MURMURC1', 'latin1');
const HASH_BYTES = 32;
/** Space for everything but the replica: 2 MiB for sample counts (140 bytes per peer) and 4 MiB for the manifest. */
const MAX_HEAD_BYTES = 6 * 2 ** 20;

const digestField = z.instanceof(Uint8Array).refine(({ length }) => length === HASH_BYTES, 'has the wrong length');
const version2Fields = [
  digestField,
  countField,
  countField,
  countField,
  z.array(z.tuple([peerNameField, countField])).max(MAX_SAMPLES_PEERS),
  z.instanceof(Uint8Array),
] as const;
const version2Schema = z.tuple(version2Fields);
const schema = z.tuple([...version2Fields, z.instanceof(Uint8Array)]);

/** Returns the maximum size of a checkpoint for a model with this many parameters. */
export function maxCheckpointBytes(parameters: number): number {
  return MAGIC.length + HASH_BYTES + MAX_HEAD_BYTES + maxStateBytes(parameters);
}

/** Whether a file that begins with these bytes is a checkpoint of any version. */
export function isCheckpoint(head: Uint8Array): boolean {
  return MAGIC.subarray(0, -1).equals(head.subarray(0, MAGIC.length - 1));
}

/** Encodes a checkpoint as the magic bytes, the SHA-256 hash of the body, and the body, which is a packed tuple. */
export function encodeCheckpoint(checkpoint: Checkpoint & { readonly manifestJson: string }): Uint8Array {
  const { manifest, manifestJson, shard, rounds, samples, samplesOfOthers, replica } = checkpoint;
  const others = samplesOfOthers.slice(0, MAX_SAMPLES_PEERS);
  const body = packTuple([
    Buffer.from(manifest, 'hex'),
    shard,
    rounds,
    samples,
    others,
    replica,
    Buffer.from(manifestJson),
  ]);
  const hash = createHash('sha256').update(body).digest();
  return Buffer.concat([MAGIC, hash, body]);
}

/** Throws MESSAGE_INVALID if the checkpoint is truncated, corrupt, or in an unknown format. */
export function decodeCheckpoint(bytes: Uint8Array, parameters: number): Checkpoint {
  const bodyAt = MAGIC.length + HASH_BYTES;
  if (bytes.length < bodyAt) throw invalidCheckpoint('length', 'the file is truncated');
  const magic = bytes.subarray(0, MAGIC.length);
  const isVersion2 = VERSION_2_MAGIC.equals(magic);
  if (!isVersion2 && !MAGIC.equals(magic))
    throw invalidCheckpoint('version', 'this release cannot read the file format');
  const body = bytes.subarray(bodyAt);
  const hash = createHash('sha256').update(body).digest();
  if (!hash.equals(bytes.subarray(MAGIC.length, bodyAt))) {
    throw invalidCheckpoint('checksum', 'does not match, so the file is corrupt');
  }
  const maxBytes = maxCheckpointBytes(parameters);
  const [manifest, shard, rounds, samples, samplesOfOthers, replica, json] = isVersion2
    ? decodeTuple('checkpoint', body, version2Schema, maxBytes)
    : decodeTuple('checkpoint', body, schema, maxBytes);
  const manifestJson = json === undefined ? null : Buffer.from(json).toString();
  return {
    manifest: Buffer.from(manifest).toString('hex'),
    manifestJson,
    shard,
    rounds,
    samples,
    samplesOfOthers,
    replica,
  };
}

/** Creates the error for a state folder or file that cannot be used. */
export function stateError(path: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'STATE_UNUSABLE', path, problem, hint });
}
