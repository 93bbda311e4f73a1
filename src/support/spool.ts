import type { LargeFile } from '../system/disk.ts';

/** Bytes with random access. A `Uint8Array` is one implementation, and a temporary file is another. */
export interface ByteStore {
  readonly length: number;
  /** Returns the bytes in `[from, to)`, clamped to the length. The caller must not modify them. */
  subarray(from: number, to: number): Uint8Array;
  set(bytes: Uint8Array, at: number): void;
}

export type ReadableBytes = Omit<ByteStore, 'set'>;

/** Temporary storage for data that is too large to keep in memory. It grows when bytes are written past its end. */
export interface Spool extends ByteStore {
  /** Fills `into` with the bytes at offset `at`, without allocating. */
  readInto(into: Uint8Array, at: number): void;
  /** Returns up to `MAX_MAPPED_VIEW` bytes without a copy, or null if it cannot. The spool must not change afterward. */
  mapped?(from: number, to: number): Uint8Array | null;
}

export const MAX_MAPPED_VIEW = 2 ** 22;

export type CreateSpool = () => Spool;

/** Large data is read, hashed and written in pieces of this size, so that no step blocks the thread for long. */
export const PIECE_BYTES = 2 ** 20;

/** Yields the content of a store piece by piece. */
export function* piecesOf(store: ReadableBytes): Generator<Uint8Array> {
  for (let at = 0; at < store.length; at += PIECE_BYTES) yield store.subarray(at, at + PIECE_BYTES);
}

/** Returns a view of the bytes in `[start, end)`. It reads nothing in advance. */
export function sectionOf(bytes: ReadableBytes, start: number, end: number): ReadableBytes {
  const length = end - start;
  return {
    length,
    subarray: (from, to) => bytes.subarray(start + Math.min(from, length), start + Math.min(to, length)),
  };
}

/** Returns a view of a file's content. */
export function contentOfFile(file: LargeFile): ReadableBytes {
  return { length: file.size, subarray: (from, to) => file.read(from, Math.max(0, Math.min(to, file.size) - from)) };
}

/** Concatenates pieces into an array that owns its buffer, so that it can be transferred to another thread. */
export function joinPieces(pieces: Iterable<Uint8Array>): Uint8Array {
  const all = [...pieces];
  const bytes = new Uint8Array(all.reduce((total, { length }) => total + length, 0));
  let at = 0;
  for (const piece of all) {
    bytes.set(piece, at);
    at += piece.length;
  }
  return bytes;
}

/** Reads a store into an array of its own. A single read is limited to 2 GiB. */
export function copyOfBytes(store: ReadableBytes): Uint8Array {
  const bytes = new Uint8Array(store.length);
  for (let at = 0; at < store.length; at += PIECE_BYTES) bytes.set(store.subarray(at, at + PIECE_BYTES), at);
  return bytes;
}
