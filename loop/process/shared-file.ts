import { closeSync, fstatSync, openSync, readSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { inlinePool, type JobPool } from '../../src/kernels/job-pool.ts';
import { mapFile, releasePages } from '../../src/kernels/mapped-memory.ts';
import { asBytes } from '../../src/support/bytes.ts';
import { temporaryFileError } from '../../src/system/temporary-file-error.ts';

/**
 * A file of 32-bit words that a client and its sidecar share. Where it cannot be mapped, `words` is a copy, which `load` and
 * `store` keep current. Methods throw STATE_UNUSABLE on a disk error.
 */
export class SharedFile {
  readonly path: string;
  readonly words: Float32Array;
  readonly #descriptor: number;
  readonly #isMapped: boolean;

  constructor(path: string, pool: JobPool = inlinePool) {
    this.path = path;
    this.#descriptor = this.#guarded(() => openSync(path, 'r+'));
    const { size } = fstatSync(this.#descriptor);
    const mapped = mapFile(this.#descriptor, 0, size);
    this.#isMapped = mapped !== null;
    this.words = new Float32Array(mapped ?? pool.allocate(size));
  }

  /** Call before reading a view of `words`. Returns that view. */
  load<View extends ArrayBufferView>(view: View): View {
    this.#copy(readSync, view);
    return view;
  }

  /** Call after writing a view of `words`. */
  store(view: ArrayBufferView): void {
    this.#copy(writeSync, view);
  }

  close(): void {
    releasePages(this.words);
    closeSync(this.#descriptor);
  }

  #copy(
    transfer: (descriptor: number, view: Uint8Array, from: number, bytes: number, at: number) => number,
    view: ArrayBufferView,
  ): void {
    if (this.#isMapped) return;
    for (let done = 0; done < view.byteLength;) {
      const count = this.#guarded(() =>
        transfer(this.#descriptor, asBytes(view), done, view.byteLength - done, view.byteOffset + done),
      );
      if (count === 0) throw new RangeError(`${this.path} has fewer than ${view.byteOffset + view.byteLength} bytes`);
      done += count;
    }
  }

  #guarded<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      throw temporaryFileError(dirname(this.path), error);
    }
  }
}
