import { join } from 'node:path';
import { isFailure, MurmurError, stateError } from '../../src/support/errors.ts';
import { contentOfFile, type ReadableBytes } from '../../src/support/spool.ts';
import type { Disk } from '../../src/system/disk.ts';

/** An encoded checkpoint. That of a large model is produced piece by piece while it is written. */
export type EncodedCheckpoint = Uint8Array | AsyncIterable<Uint8Array>;

/** Storage for a peer's latest checkpoint. */
export interface CheckpointStore {
  /** The path of the checkpoint, for use in messages. */
  readonly place: string;
  /** Returns the latest checkpoint, or null if there is none. */
  load(): Promise<ReadableBytes | null>;
  /** Atomically replaces the previous checkpoint, and returns the size of the new one. */
  save(checkpoint: EncodedCheckpoint): Promise<number>;
  /** Returns a store for another file next to the checkpoint. Omitted if there is room for only one. */
  sibling?(name: string): CheckpointStore;
}

/** Creates a store that keeps a peer's latest checkpoint in its state folder. */
export function checkpointFile(disk: Disk, folder: string, name = 'checkpoint'): CheckpointStore {
  const place = join(folder, name);
  return {
    place,
    sibling: (other) => checkpointFile(disk, folder, other),
    async load() {
      const file = await withStateErrors(place, disk.open(place));
      return file && contentOfFile(file);
    },
    async save(checkpoint) {
      let bytes = 0;
      async function* counted() {
        for await (const piece of checkpoint instanceof Uint8Array ? [checkpoint] : checkpoint) {
          bytes += piece.length;
          yield piece;
        }
      }
      await withStateErrors(place, disk.replace(place, counted()));
      return bytes;
    },
  };
}

/** Creates the error for a checkpoint that could not be written, and that no other will follow. */
export function lastCheckpointError(path: string, hint: string): MurmurError {
  return new MurmurError({ code: 'SAVE_FAILED', path, problem: 'the last checkpoint cannot be written', hint });
}

/** Converts a disk error from `action` to STATE_UNUSABLE, because the original error is worded for data sets. */
export async function withStateErrors<T>(path: string, action: Promise<T>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    if (!isFailure(error)) throw error;
    const { failure } = error;
    const problem = failure.code === 'DATA_CORRUPT' ? failure.problem : 'cannot be read or written';
    throw stateError(path, problem, failure.code === 'DATA_MISSING' ? failure.hint : 'use a different --state folder');
  }
}
