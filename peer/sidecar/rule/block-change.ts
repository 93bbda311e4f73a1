import { empty, forEachStrip, type Matrix, rowDots, rowsOf, subtract } from '../../../src/compute/simd/matrices.ts';

/** A row whose change has a lower cosine with its weights has only decayed. */
const DECAY_COSINE = -0.99;

/** What a loop has done to a block of its weights. It lives as long as a matrix. */
export interface BlockChange {
  readonly change: Matrix;
  /** For each row, the sum of its squares. */
  readonly energies: Float32Array;
  /** For each row, 1 if it has only shrunk, and otherwise 0. */
  readonly hasDecayed: Float32Array;
}

export function blockChangeOf(before: Float32Array, after: Float32Array, columns: number): BlockChange {
  const change = empty(after.length / columns, columns);
  const [energies, hasDecayed] = [empty(change.rows, 1).values, empty(change.rows, 1).values];
  forEachStrip(before, columns, (weights, first) => {
    const strip = rowsOf(change, first, weights.rows);
    strip.values.set(after.subarray(first * columns, (first + strip.rows) * columns));
    subtract(strip, weights);
    energies.set(rowDots(strip, strip), first);
    const [dots, squares] = [rowDots(strip, weights), rowDots(weights, weights)];
    for (let row = 0; row < strip.rows; row++)
      hasDecayed[first + row] = Number(dots[row]! < DECAY_COSINE * Math.sqrt(energies[first + row]! * squares[row]!));
  });
  return { change, energies, hasDecayed };
}
