/** The largest image side length that a coder considers. It is stored in one byte. */
const MAX_SIDE = 255;

/** A list of neighbor offsets and their weights, each as [right, down, weight]. */
export type Stencil = readonly (readonly [number, number, number])[];

/**
 * Interprets a tensor's rows as the pixels of a square image, in row-major order with channels last. This fits
 * convolution kernels, and dense layers whose input is a flattened image or feature map.
 */
export class Grid {
  readonly #side: number;
  readonly #channels: number;

  /** @param side the image's side length, whose square must divide `rows`; 0 if the rows have no spatial structure */
  constructor(rows: number, side: number) {
    this.#side = side;
    this.#channels = side === 0 ? rows : rows / (side * side);
  }

  /** Adds the stencil's weights, multiplied by `times`, to the neighbors of `row` that are inside the image. */
  spread(row: number, stencil: Stencil, times: number, into: Int32Array): void {
    const side = this.#side;
    if (side === 0) return;
    const pixel = Math.floor(row / this.#channels);
    const column = pixel % side;
    const line = Math.floor(pixel / side);
    for (let k = 0; k < stencil.length; k++) {
      // Destructuring an array would take longer than the rest of this loop.
      const { 0: right, 1: down, 2: weight } = stencil[k]!;
      const x = column + right;
      const y = line + down;
      if (x >= 0 && x < side && y >= 0 && y < side) {
        into[row + (down * side + right) * this.#channels]! += times * weight;
      }
    }
  }
}

/** Returns the possible image side lengths for a tensor with `rows` rows, in ascending order. */
export function sidesOf(rows: number): number[] {
  const sides = Array.from({ length: Math.min(MAX_SIDE, Math.floor(Math.sqrt(rows))) }, (_, i) => i + 1);
  return sides.filter((side) => side > 1 && rows % (side * side) === 0);
}
