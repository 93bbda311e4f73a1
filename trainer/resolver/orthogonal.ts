import { randomNormal, type Tensor, tensor } from '@tensorflow/tfjs-core';
import { initializers } from '@tensorflow/tfjs-layers';
import { addScaled, dot } from './float64-vectors.ts';

/** The members of TensorFlow.js's orthogonal initializer that are used here. */
interface Orthogonal {
  readonly gain: number;
  readonly seed?: number;
  apply(shape: number[]): Tensor;
}

/**
 * Replaces TensorFlow.js's `orthogonal` initializer with a fast one. The original multiplies full Householder matrices,
 * which takes minutes for a 784 x 300 layer.
 */
export function patchOrthogonalInitializer(): void {
  const { prototype } = initializers.orthogonal({}).constructor as unknown as { prototype: Orthogonal };
  prototype.apply = function (shape) {
    if (shape.length < 2) throw new Error('the orthogonal initializer needs a tensor with at least two dimensions');
    const columns = shape.at(-1)!;
    const rows = shape.reduce((product, side) => product * side, 1) / columns;
    const count = Math.min(rows, columns);
    const length = Math.max(rows, columns);
    const random = randomNormal([count, length], 0, 1, 'float32', this.seed);
    const vectors = orthonormal(random.dataSync() as Float32Array, count, length);
    random.dispose();
    const values = new Float32Array(rows * columns);
    for (let row = 0; row < rows; row++) {
      for (let column = 0; column < columns; column++) {
        const value = rows < columns ? vectors[row]![column]! : vectors[column]![row]!;
        values[row * columns + column] = this.gain * value;
      }
    }
    return tensor(values, shape);
  };
}

/** Orthonormalizes `count` random vectors by modified Gram-Schmidt. */
function orthonormal(random: Float32Array, count: number, length: number): Float64Array[] {
  const vectors = Array.from({ length: count }, (_, i) =>
    Float64Array.from(random.subarray(i * length, (i + 1) * length)),
  );
  for (const [i, vector] of vectors.entries()) {
    for (const before of vectors.slice(0, i)) addScaled(vector, before, -dot(vector, before));
    const size = Math.sqrt(dot(vector, vector));
    for (let at = 0; at < length; at++) vector[at]! /= size;
  }
  return vectors;
}
