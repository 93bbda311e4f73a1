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
}

export type CreateSpool = () => Spool;

/** Large data is read, hashed and written in pieces of this size, so that no step blocks the thread for long. */
export const PIECE_BYTES = 2 ** 20;

/** Yields the content of a store piece by piece. */
export function* piecesOf(store: ReadableBytes): Generator<Uint8Array> {
  for (let at = 0; at < store.length; at += PIECE_BYTES) yield store.subarray(at, at + PIECE_BYTES);
}
