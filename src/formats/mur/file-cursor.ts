import { truncated } from './format.ts';

/** Fills `into` with the bytes of a file from `position` on. */
export type ReadAt = (into: Uint8Array, position: number) => void;

/** Reads a range of a file in order. Throws MESSAGE_INVALID at the end of the range, before it allocates anything. */
export class FileCursor {
  readonly #readAt: ReadAt;
  readonly #end: number;
  #position: number;

  constructor(readAt: ReadAt, position: number, end: number) {
    this.#readAt = readAt;
    this.#position = position;
    this.#end = end;
  }

  get position(): number {
    return this.#position;
  }

  get remaining(): number {
    return this.#end - this.#position;
  }

  /** Returns an independent cursor at the same position. */
  clone(): FileCursor {
    return new FileCursor(this.#readAt, this.#position, this.#end);
  }

  /** Passes over `length` bytes, and returns a cursor for them. */
  skip(length: number): FileCursor {
    if (length > this.remaining) throw truncated(this.#end);
    this.#position += length;
    return new FileCursor(this.#readAt, this.#position - length, this.#position);
  }

  fill(into: Uint8Array): void {
    this.#readAt(into, this.skip(into.length).position);
  }

  /** Reads the next `length` bytes into a new buffer. */
  take(length: number): Uint8Array {
    const { position } = this.skip(length);
    const bytes = new Uint8Array(length);
    this.#readAt(bytes, position);
    return bytes;
  }

  byte(): number {
    return this.take(1)[0]!;
  }
}
