import type { Spool } from './spool.ts';

/** A spool in memory. */
export class MemorySpool implements Spool {
  length = 0;
  #bytes = new Uint8Array();

  subarray(from: number, to: number): Uint8Array {
    return this.#bytes.slice(from, Math.min(to, this.length));
  }

  readInto(into: Uint8Array, at: number): void {
    into.set(this.#bytes.subarray(at, at + into.length));
  }

  set(bytes: Uint8Array, at: number): void {
    this.length = Math.max(this.length, at + bytes.length);
    if (this.length > this.#bytes.length) {
      const grown = new Uint8Array(2 * this.length);
      grown.set(this.#bytes);
      this.#bytes = grown;
    }
    this.#bytes.set(bytes, at);
  }
}
