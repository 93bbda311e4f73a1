import { createHash } from 'node:crypto';
import type { Job, JobPool } from '../../src/kernels/job-pool.ts';
import { releasePages } from '../../src/kernels/mapped-memory.ts';
import { chunksOf } from '../../src/sum/delta.ts';
import { MAX_MAPPED_VIEW, piecesOf, type Spool } from '../../src/support/spool.ts';

/** Tensors that the peer stores on disk, concatenated as 32-bit words. */
export interface Region {
  readonly content: Spool;
  /** The SHA-256 of the content, in hexadecimal. */
  readonly digest: string;
}

/** Builds a region from consecutive pieces. */
export class RegionWriter {
  readonly #content: Spool;
  readonly #hash = createHash('sha256');

  constructor(content: Spool) {
    this.#content = content;
  }

  append(bytes: Uint8Array): void {
    this.#content.set(bytes, this.#content.length);
    this.#hash.update(bytes);
  }

  finish(): Region {
    return { content: this.#content, digest: this.#hash.digest('hex') };
  }
}

export const digestJob: Job<Iterable<Uint8Array>, string> = {
  name: 'digest',
  run(pieces) {
    const hash = createHash('sha256');
    for (const piece of pieces) {
      hash.update(piece);
      releasePages(piece);
    }
    return hash.digest('hex');
  },
};

/** Hashes a fully written spool and returns it as a region. Uses the pool only if the spool is memory-mapped. */
export async function regionOf(content: Spool, pool: JobPool): Promise<Region> {
  const chunks = chunksOf({ low: 0, high: content.length }, MAX_MAPPED_VIEW);
  const pieces = chunks.map(({ low, high }) => content.mapped?.(low, high) ?? null);
  const isMapped = pieces.every((piece) => piece !== null);
  return { content, digest: isMapped ? await pool.call(digestJob, pieces) : digestJob.run(piecesOf(content)) };
}
