/** The largest picture that a coder looks for: its side takes a byte. */
const MAX_SIDE = 255;

/** Steps to neighbors, [right, down, weight] each: what an entry tells of those around it. */
export type Stencil = readonly (readonly [number, number, number])[];

/**
 * What lies beside what in a tensor's column: its rows are the pixels of a square picture, line after line, with one or
 * more channels at each. So are the inputs of a layer behind a picture and of one behind a convolution, and so are
 * kernels of convolutions themselves.
 */
export class Grid {
  readonly #side: number;
  readonly #channels: number;

  /** @param side pixels of a line; 0 where rows have no order, and `side * side` divides `rows` otherwise */
  constructor(rows: number, side: number) {
    this.#side = side;
    this.#channels = side === 0 ? rows : rows / (side * side);
  }

  /** Adds `times` the stencil's weights to the entries of `into` around `row`, as far as the picture goes. */
  spread(row: number, stencil: Stencil, times: number, into: Int32Array): void {
    const side = this.#side;
    const pixel = Math.floor(row / this.#channels);
    const column = pixel % side;
    const line = Math.floor(pixel / side);
    for (const [right, down, weight] of stencil) {
      const x = column + right;
      const y = line + down;
      if (x >= 0 && x < side && y >= 0 && y < side)
        into[row + (down * side + right) * this.#channels]! += times * weight;
    }
  }
}

/** Sides that the pictures of a column of `rows` may have, smallest first. */
export function sidesOf(rows: number): number[] {
  const sides = Array.from({ length: Math.min(MAX_SIDE, Math.floor(Math.sqrt(rows))) }, (_, i) => i + 1);
  return sides.filter((side) => side > 1 && rows % (side * side) === 0);
}
