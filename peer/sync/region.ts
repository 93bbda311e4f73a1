import { createHash } from 'node:crypto';
import type { Spool } from '../../src/support/spool.ts';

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

/** Returns the memory of an array as bytes, in this machine's byte order. */
export function bytesOf({ buffer, byteOffset, byteLength }: Float32Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}
