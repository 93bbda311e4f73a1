import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { temporaryFileError } from '../../peer/machine/temporary-file-error.ts';

const FLOAT_BYTES = Float32Array.BYTES_PER_ELEMENT;
const SHARED_MEMORY_FOLDER = '/dev/shm';

/** The slots through which a client and its sidecar pass chunks of tensors. */
export type ChunkSlots = Pick<TransferBuffer, 'path' | 'write' | 'read' | 'unlink' | 'close'>;

/**
 * A small file through which a client and its sidecar pass chunks of tensors. Where the system has shared memory, the
 * file lives there. Copying through it is several times faster than a pipe. Opening and writing throw STATE_UNUSABLE on a
 * disk error.
 */
export class TransferBuffer {
  readonly path: string;
  readonly #descriptor: number;
  readonly #slotBytes: number;

  /** Opens the buffer that the other process has created. */
  constructor(path: string, chunkValues: number, flags = 'r+') {
    this.path = path;
    try {
      this.#descriptor = openSync(path, flags, 0o600);
    } catch (error) {
      throw temporaryFileError(dirname(path), error);
    }
    this.#slotBytes = FLOAT_BYTES * chunkValues;
  }

  /** Creates a buffer. The space is reserved at once, because a mapped page that cannot be stored kills the process. */
  static create(slots: number, chunkValues: number): TransferBuffer {
    const createIn = (folder: string) => {
      const buffer = new TransferBuffer(join(folder, `murmur-${randomUUID()}`), chunkValues, 'wx+');
      try {
        for (let slot = 0; slot < slots; slot++) buffer.write(slot, new Float32Array(chunkValues));
        return buffer;
      } catch (error) {
        buffer.unlink();
        buffer.close();
        throw error;
      }
    };
    try {
      if (process.platform === 'linux' && existsSync(SHARED_MEMORY_FOLDER)) return createIn(SHARED_MEMORY_FOLDER);
    } catch {
      // Containers often have little shared memory, or none that is writable.
    }
    return createIn(tmpdir());
  }

  /** Copies `values` into a slot, starting at the value with index `at`. */
  write(slot: number, values: Float32Array, at = 0): void {
    const position = slot * this.#slotBytes + FLOAT_BYTES * at;
    try {
      for (let done = 0; done < values.byteLength; ) {
        done += writeSync(this.#descriptor, values, done, values.byteLength - done, position + done);
      }
    } catch (error) {
      throw temporaryFileError(dirname(this.path), error);
    }
  }

  /** Fills `into` from a slot, starting at the value with index `at`. */
  read(slot: number, into: Float32Array, at = 0): void {
    readSync(this.#descriptor, into, 0, into.byteLength, slot * this.#slotBytes + FLOAT_BYTES * at);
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

  close(): void {
    closeSync(this.#descriptor);
  }
}
