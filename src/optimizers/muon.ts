import { createRequire } from 'node:module';
import type { Tensor2D } from '@tensorflow/tfjs-core';
import { directedStep, meanAhead, type Places } from '../compute/vectors.ts';
import type { Layout, TensorSlot } from '../models/layout.ts';
import { AdamW, partOf } from './adamw.ts';
import type { OptimizerSettings, StepInput } from './optimizer.ts';

const require = createRequire(import.meta.url);
type Core = typeof import('@tensorflow/tfjs-core');

/** Jordan's quintic: five rounds bring all singular values near 1, from 0.7 to 1.2. */
const ROUNDS = 5;
const [A, B, C] = [3.4445, -4.775, 2.0315];
/** What nothing is divided by instead of 0. */
const SMALLEST = 1e-30;
/** Makes an entry's mean step as long as AdamW's, so that one rate suits both (Liu et al., Muon is scalable, 2025). */
export function stepLength(rows: number, columns: number): number {
  return 0.2 * Math.sqrt(Math.max(rows, columns));
}

/**
 * Muon (Jordan et al., 2024): a kernel's step is its momentum with all singular values made equal, so that what few samples
 * tell is learned as fast as what most do. Embeddings, biases and norms go as AdamW has them. Its products of matrices run on
 * the current backend of TensorFlow.js.
 */
export class Muon extends AdamW {
  /** The mean of the gradients as it is about to be, then the direction of the step. */
  readonly #direction: Float32Array;

  constructor(layout: Layout, settings: OptimizerSettings) {
    super(layout, settings);
    this.#direction = new Float32Array(layout.size);
  }

  protected override move(slot: TensorSlot, input: StepInput, into: Float32Array, places: Places): void {
    const { role, shape, size, offset, kernels = 1 } = slot;
    if (role !== 'kernel') {
      super.move(slot, input, into, places);
      return;
    }
    const { clip, rate } = input;
    const of = partOf(slot, places);
    const [direction, gradient, weights] = [this.#direction, input.gradient, input.weights].map(of) as Vectors;
    const matrix = this.#direction.subarray(offset, offset + size);
    if (places !== null) matrix.fill(0);
    meanAhead(direction, { mean: of(this.mean), gradient }, { clip, beta1: this.beta1 }, places);
    // A convolution's filters are its columns.
    const width = shape.at(-1)!;
    const columns = width / kernels;
    for (let kernel = 0; kernel < kernels; kernel++) orthogonalise(matrix, kernel * columns, columns, width);
    const length = rate * stepLength(size / width, columns);
    const vectors = { latest: of(this.latest), direction, weights };
    directedStep(of(into), vectors, { length, decay: rate * this.decay }, places);
  }
}

type Vectors = [Float32Array, Float32Array, Float32Array];

/** Puts what `orthogonalised` makes of some columns of a matrix in their place, from the column `first` on. */
function orthogonalise(whole: Float32Array, first: number, columns: number, width: number): void {
  // Loaded by now wherever a network is trained. All commands know the optimizers' names, and start without it.
  const core: Core = require('@tensorflow/tfjs-core');
  const rows = whole.length / width;
  const isWhole = columns === width;
  const matrix = isWhole ? whole : new Float32Array(rows * columns);
  for (let row = 0; row < rows && !isWhole; row++) {
    const start = row * width + first;
    matrix.set(whole.subarray(start, start + columns), row * columns);
  }
  // `tidy` would look for tensors in each entry of what it returns.
  let direction = matrix;
  core.tidy(() => {
    direction = orthogonalised(core, core.tensor2d(matrix, [rows, columns])).dataSync<'float32'>();
  });
  if (isWhole) whole.set(direction);
  for (let row = 0; row < rows && !isWhole; row++) {
    whole.set(direction.subarray(row * columns, (row + 1) * columns), row * width + first);
  }
}

/**
 * The matrix whose rows or columns are nearly orthogonal, and nearest to the given one (Newton and Schulz' iteration). A backend may
 * have a kernel for it.
 */
export function orthogonalised(core: Core, given: Tensor2D): Tensor2D {
  if (core.getKernel('Orthogonalise', core.getBackend())) {
    return core
      .engine()
      .runKernel('Orthogonalise', { x: given }, { rounds: ROUNDS, polynomial: [A, B, C] }) as Tensor2D;
  }
  const { add, div, matMul, maximum, mul, norm } = core;
  const isTall = given.shape[0] > given.shape[1];
  let x = div<Tensor2D>(given, maximum(norm(given), SMALLEST));
  for (let round = 0; round < ROUNDS; round++) {
    const gram = matMul(x, x, isTall, !isTall);
    const factor = add<Tensor2D>(mul(gram, B), mul(matMul(gram, gram), C));
    x = add(mul(x, A), isTall ? matMul(x, factor) : matMul(factor, x));
  }
  return x;
}
