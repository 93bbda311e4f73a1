import type { LargeFile } from '../support/disk.ts';

const PIECE_BYTES = 2 ** 20;

/** Yields a byte range of a file in chunks. Chunks are read on demand, so stopping early saves the remaining reads. */
export function* filePieces(file: LargeFile, from = 0, to = file.size): Generator<Uint8Array> {
  for (let at = from; at < to; at += PIECE_BYTES) yield file.read(at, Math.min(PIECE_BYTES, to - at));
}
