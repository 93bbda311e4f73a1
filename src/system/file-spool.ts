import { randomUUID } from 'node:crypto';
import { close, ftruncateSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { mapFile } from '../kernels/mapped-memory.ts';
import { MAX_MAPPED_VIEW, type Spool } from '../support/spool.ts';
import { temporaryFileError } from './temporary-file-error.ts';

/**
 * Closes a spool's file once nothing refers to the spool. Caches and transfers share spools, so none can own it. A network
 * file system may report a full disk on close, which no longer matters.
 */
const openFiles = new FinalizationRegistry<number>((descriptor) => close(descriptor, () => {}));

/** A file is mapped in overlapping windows that begin this far apart. */
const WINDOW_BYTES = 2 ** 30;

/** A spool in an anonymous file, which disappears with the process. Methods throw STATE_UNUSABLE on a disk error. */
export class FileSpool implements Spool {
  length = 0;
  readonly #folder: string;
  readonly #descriptor: number;
  readonly #windows = new Map<number, ArrayBuffer | null>();

  constructor(folder: string) {
    this.#folder = folder;
    this.#descriptor = this.#guarded(() => {
      const path = join(folder, `.murmur-${randomUUID()}`);
      const descriptor = openSync(path, 'wx+', 0o600);
      unlinkSync(path);
      return descriptor;
    });
    openFiles.register(this, this.#descriptor);
  }

  subarray(from: number, to: number): Uint8Array {
    const bytes = new Uint8Array(Math.max(0, Math.min(to, this.length) - from));
    this.readInto(bytes, from);
    return bytes;
  }

  readInto(into: Uint8Array, at: number): void {
    for (let done = 0; done < into.length;) {
      const count = this.#guarded(() => readSync(this.#descriptor, into, done, into.length - done, at + done));
      if (count === 0) throw new RangeError('attempt to read past the end of a spool');
      done += count;
    }
  }

  mapped(from: number, to: number): Uint8Array | null {
    const first = from - (from % WINDOW_BYTES);
    const window = this.#windows.getOrInsertComputed(first, () =>
      mapFile(this.#descriptor, first, Math.min(this.length - first, WINDOW_BYTES + MAX_MAPPED_VIEW)),
    );
    return window ? new Uint8Array(window, from - first, to - from) : null;
  }

  /** A failed write empties the spool, so that it does not keep the disk full until it is garbage collected. */
  set(bytes: Uint8Array, at: number): void {
    try {
      for (let done = 0; done < bytes.length;) {
        done += writeSync(this.#descriptor, bytes, done, bytes.length - done, at + done);
      }
    } catch (error) {
      this.length = 0;
      this.#guarded(() => ftruncateSync(this.#descriptor));
      throw temporaryFileError(this.#folder, error);
    }
    this.length = Math.max(this.length, at + bytes.length);
  }

  #guarded<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      throw temporaryFileError(this.#folder, error);
    }
  }
}
