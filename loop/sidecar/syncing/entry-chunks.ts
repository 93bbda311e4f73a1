import type { EntrySums } from '../../../peer/accumulator/update-queue.ts';
import type { Collected } from '../../../peer/accumulator/vectors/collect-entries.ts';
import { CHUNK_VALUES } from '../../../peer/accumulator/vectors/replica-weights.ts';

/**
 * The maximum number of sparse entries in a chunk. The first half of the chunk holds the entries' indices within their
 * tensors, and the second half holds their values.
 */
export const CHUNK_ENTRIES = CHUNK_VALUES / 2;

/** Returns views of the indices and the values in a chunk of received entries. */
export function entriesIn(chunk: Float32Array): EntrySums {
  const positions = new Uint32Array(chunk.buffer, chunk.byteOffset, CHUNK_ENTRIES);
  return { positions, values: chunk.subarray(CHUNK_ENTRIES, CHUNK_VALUES) };
}

export function entryCountOf({ pieces }: Collected): number {
  return pieces.reduce((sum, { count }) => sum + count, 0);
}
