/** What the writer and the reader of a block have in common. */

import type { BlockShape } from './header.ts';

/** A block's first byte is the index of its encoding. */
export const encodings = ['raw', 'integer', 'codebook', 'sparse'] as const;
export type Encoding = (typeof encodings)[number];

/** Rows are transposed in strips of this many, so that the cache keeps their lines until they are used up. */
const STRIP_ROWS = 8;

/** The coders expect code 0 for a zero, and the other codes in ascending order of value. */
export function codeOfInteger(integer: number, limit: number): number {
  return integer === 0 ? 0 : integer + limit + +(integer < 0);
}

/** The coders model a matrix with one column per output. */
export function outputsLast({ shape, outputAxis }: BlockShape): readonly number[] {
  return outputAxis === 'last' ? shape : shape.toReversed();
}

export function transpose(codes: Uint8Array, columns: number): Uint8Array {
  const rows = codes.length / columns;
  if (rows === 1 || columns === 1) return codes;
  const transposed = new Uint8Array(codes.length);
  for (let first = 0; first < rows; first += STRIP_ROWS) {
    const height = Math.min(STRIP_ROWS, rows - first);
    for (let column = 0; column < columns; column++) {
      const to = column * rows + first;
      for (let row = 0, at = first * columns + column; row < height; row++, at += columns) {
        transposed[to + row] = codes[at]!;
      }
    }
  }
  return transposed;
}
