import type { LargeFile } from '../support/disk.ts';

const PIECE_BYTES = 2 ** 20;

/** The bytes of a file, or of a part of it, in order: who stops early has read no more than was needed. */
export function* filePieces(file: LargeFile, from = 0, to = file.size): Generator<Uint8Array> {
  for (let at = from; at < to; at += PIECE_BYTES) yield file.read(at, Math.min(PIECE_BYTES, to - at));
}
