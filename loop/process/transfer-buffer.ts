import { randomUUID } from 'node:crypto';
import { existsSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { JobPool } from '../../src/kernels/job-pool.ts';
import { sliceOf } from '../../src/kernels/workspace.ts';
import { temporaryFileError } from '../../src/system/temporary-file-error.ts';
import { BUFFER_SLOTS } from './messages.ts';
import { SharedFile } from './shared-file.ts';

const SHARED_MEMORY_FOLDER = '/dev/shm';
/** The most that a buffer takes of the free space there. Data loaders need the rest, and Docker's default is 64 MB. */
const MAX_SHARE = 1 / 32;

/** The slots through which a client and its sidecar pass chunks of tensors. They divide the `words` equally. */
export type ChunkSlots = Pick<TransferBuffer, 'path' | 'words' | 'load' | 'store' | 'unlink' | 'close'>;

/** Returns a view of `count` words of a slot, from its word `at` on. */
export function slotOf({ words }: ChunkSlots, slot: number, count: number, at = 0): Float32Array {
  const first = (slot * words.length) / BUFFER_SLOTS + at;
  return sliceOf(words, first, first + count);
}

/** A small file for the slots. Where the system has plenty of shared memory, it lives there. */
export class TransferBuffer extends SharedFile {
  /** Creates a buffer. The space is reserved at once, because a mapped page that cannot be stored kills the process. */
  static create(chunkValues: number, pool: JobPool): TransferBuffer {
    const createIn = (folder: string) => {
      const path = join(folder, `murmur-${randomUUID()}`);
      try {
        writeFileSync(path, new Float32Array(BUFFER_SLOTS * chunkValues), { flag: 'wx', mode: 0o600 });
      } catch (error) {
        if (existsSync(path)) rmSync(path);
        throw temporaryFileError(folder, error);
      }
      return new TransferBuffer(path, pool);
    };
    try {
      if (process.platform === 'linux' && hasRoomFor(BUFFER_SLOTS * chunkValues)) return createIn(SHARED_MEMORY_FOLDER);
    } catch {
      // A container may have no shared memory that is writable.
    }
    return createIn(tmpdir());
  }

  /** Deletes the file. Both processes can keep using it. */
  unlink(): void {
    try {
      rmSync(this.path, { force: true });
    } catch (error) {
      // Windows refuses while the Python client has mapped the file, and deletes it when that client closes it.
      if (process.platform !== 'win32') throw error;
    }
  }
}

function hasRoomFor(words: number): boolean {
  const { bavail, bsize } = statfsSync(SHARED_MEMORY_FOLDER);
  return Float32Array.BYTES_PER_ELEMENT * words <= MAX_SHARE * bavail * bsize;
}
