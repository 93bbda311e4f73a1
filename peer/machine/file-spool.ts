import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { MurmurError } from '../../src/support/errors.ts';
import type { Spool } from '../../src/support/spool.ts';

/** Closes a spool's file once nothing refers to the spool. Caches and transfers share spools, so none can own it. */
const openFiles = new FinalizationRegistry<number>(closeSync);

/** A spool in an anonymous file, which disappears with the process. Methods throw STATE_UNUSABLE on a disk error. */
export class FileSpool implements Spool {
  length = 0;
  readonly #folder: string;
  readonly #descriptor: number;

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
    for (let done = 0; done < into.length; ) {
      const count = this.#guarded(() => readSync(this.#descriptor, into, done, into.length - done, at + done));
      if (count === 0) throw new RangeError('attempt to read past the end of a spool');
      done += count;
    }
  }

  set(bytes: Uint8Array, at: number): void {
    for (let done = 0; done < bytes.length; ) {
      done += this.#guarded(() => writeSync(this.#descriptor, bytes, done, bytes.length - done, at + done));
    }
    this.length = Math.max(this.length, at + bytes.length);
  }

  #guarded<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      throw new MurmurError({
        code: 'STATE_UNUSABLE',
        path: this.#folder,
        problem: `cannot hold temporary files (${(error as NodeJS.ErrnoException).code})`,
        hint: 'free some disk space, or set TMPDIR to a folder on another disk',
      });
    }
  }
}
