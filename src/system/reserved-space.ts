/** Finds out before training whether a disk has room for its results, and keeps that room. */

import { randomUUID } from 'node:crypto';
import { open, rename, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { DRAFT_PREFIX } from './disk.ts';

const PIECE_BYTES = 2 ** 20;
/** A trial write of this size takes well under a second. */
const MAX_TRIAL_BYTES = 2 ** 26;

/** Ends the name of a file that only holds space. A killed process leaves it behind. */
export const RESERVED_SUFFIX = '.reserved';

/** Throws the system's error unless `folder` can hold a file of this size. Only a write reveals a quota or a size limit. */
export async function requireSpace(folder: string, bytes: number): Promise<void> {
  const { bavail, bsize } = await statfs(folder);
  const draft = draftIn(folder);
  try {
    await writeFile(draft, zeros(bavail * bsize < bytes ? bytes : Math.min(bytes, MAX_TRIAL_BYTES)));
  } finally {
    await rm(draft, { force: true });
  }
}

/** Disk space for a file that will be written later. Methods throw the system's errors. */
export class ReservedFile {
  readonly path: string;
  readonly #reserved: string;

  constructor(path: string) {
    this.path = path;
    this.#reserved = join(dirname(path), `.${basename(path)}${RESERVED_SUFFIX}`);
  }

  /** The bytes that this or an earlier process has reserved. */
  async size(): Promise<number> {
    return (await stat(this.#reserved).catch(() => null))?.size ?? 0;
  }

  async reserve(bytes: number): Promise<void> {
    await this.release();
    await this.#throughDraft(this.#reserved, (draft) => writeFile(draft, zeros(bytes)));
  }

  /** Writes the file atomically. It overwrites the reserved blocks, because another writer could take them once they are free. */
  write(content: Uint8Array): Promise<void> {
    return this.#throughDraft(this.path, async (draft) => {
      // Two peers with one shard may share a folder, and then only the first finds the reserved file.
      await rename(this.#reserved, draft).catch(() => writeFile(draft, ''));
      await using file = await open(draft, 'r+');
      await file.writeFile(content);
      await file.truncate(content.length);
      await file.sync();
    });
  }

  release(): Promise<void> {
    return rm(this.#reserved, { force: true });
  }

  async #throughDraft(target: string, fill: (draft: string) => Promise<void>): Promise<void> {
    const draft = draftIn(dirname(target));
    try {
      await fill(draft);
      await rename(draft, target);
    } finally {
      await rm(draft, { force: true });
    }
  }
}

function draftIn(folder: string): string {
  return join(folder, DRAFT_PREFIX + randomUUID());
}

function* zeros(bytes: number): Generator<Uint8Array> {
  const piece = new Uint8Array(Math.min(bytes, PIECE_BYTES));
  for (let left = bytes; left > 0; left -= PIECE_BYTES) yield piece.subarray(0, left);
}
