import { createHash } from 'node:crypto';
import * as z from 'zod';
import { packTuple } from '../../protocols/flat-tuple.ts';
import { MAX_SAMPLES_PEERS } from '../../protocols/snapshot/constants.ts';
import { countField, decodeTuple, peerNameField } from '../../protocols/tuples.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { invalidCheckpoint, maxStateBytes } from '../replica/runner-state.ts';

/** What a peer goes on from in a later process. */
export interface Checkpoint {
  /** Digest of the run's manifest. */
  readonly manifest: string;
  /** The manifest itself, to compare field by field on resume. Version 2 checkpoints lack it. */
  readonly manifestJson: string | null;
  readonly shard: number;
  readonly rounds: number;
  /** Samples that this peer has trained on, over all its processes, and those of others as far as it knew. */
  readonly samples: number;
  readonly samplesOfOthers: readonly (readonly [PeerName, number])[];
  /** The replica side's part, for `ReplicaHost.start`. */
  readonly replica: Uint8Array;
}

/** Where a peer's latest checkpoint is kept. */
export interface CheckpointStore {
  /** For messages: the file. */
  readonly place: string;
  /** The latest, or null where there is none. Refuses one of more than `maxBytes`. */
  load(maxBytes: number): Promise<Uint8Array | null>;
  /** Puts it in the place of the one before, whole or not at all. */
  save(checkpoint: Uint8Array): Promise<void>;
}

/** Eight bytes that a checkpoint begins with: the format's name and version. */
const MAGIC = Buffer.from('MURMURC3', 'latin1');
const VERSION_2_MAGIC = Buffer.from('MURMURC1', 'latin1');
const HASH_BYTES = 32;
/** Beside the replica's part: 2 MiB for the sample counts at 140 bytes a peer, and 4 MiB for the manifest. */
const MAX_HEAD_BYTES = 6 * 2 ** 20;

const digestField = z.instanceof(Uint8Array).refine(({ length }) => length === HASH_BYTES, 'has another length');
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

/** The most that a checkpoint of a model of so many parameters takes. */
export function maxCheckpointBytes(parameters: number): number {
  return MAGIC.length + HASH_BYTES + MAX_HEAD_BYTES + maxStateBytes(parameters);
}

/** Whether a file that begins with these bytes is a checkpoint of any version. */
export function isCheckpoint(head: Uint8Array): boolean {
  return MAGIC.subarray(0, -1).equals(head.subarray(0, MAGIC.length - 1));
}

/** Magic, SHA-256 of what follows, a tuple. */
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

/** Throws MESSAGE_INVALID where a byte is not as it was written. */
export function decodeCheckpoint(bytes: Uint8Array, parameters: number): Checkpoint {
  const bodyAt = MAGIC.length + HASH_BYTES;
  if (bytes.length < bodyAt) throw invalidCheckpoint('length', 'ends early');
  const magic = bytes.subarray(0, MAGIC.length);
  const isVersion2 = VERSION_2_MAGIC.equals(magic);
  if (!isVersion2 && !MAGIC.equals(magic)) throw invalidCheckpoint('version', 'is none that is known here');
  const body = bytes.subarray(bodyAt);
  const hash = createHash('sha256').update(body).digest();
  if (!hash.equals(bytes.subarray(MAGIC.length, bodyAt)))
    throw invalidCheckpoint('checksum', 'is not that of the content');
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
