import { createRequire } from 'node:module';
import type { Tensor2D } from '@tensorflow/tfjs-core';
import type { Layout, TensorSlot } from '../../src/config/variable-layout.ts';
import type { Indices } from '../../src/kernels/float-vectors.ts';
import { AdamW, partOf } from './adamw.ts';
import type { OptimizerSettings, StepInput } from './optimizer.ts';
import { directedStep, meanAhead } from './steps.ts';

const require = createRequire(import.meta.url);
type Core = typeof import('@tensorflow/tfjs-core');

/** Five iterations of Jordan's quintic polynomial bring all singular values to between 0.7 and 1.2. */
const ITERATIONS = 5;
const A = 3.4445;
const B = -4.775;
const C = 2.0315;
/** A lower bound on the norm, to avoid division by zero. */
const MIN_NORM = 1e-30;
/**
 * Returns the scale that matches Muon's RMS step to AdamW's, so both can share a learning rate (Liu et al., Muon is
 * scalable, 2025).
 */
export function stepLength(rows: number, columns: number): number {
  return 0.2 * Math.sqrt(Math.max(rows, columns));
}

/**
 * Muon (Jordan et al., 2024). The step for a weight matrix is its orthogonalized momentum, so rare directions are
 * learned as fast as common ones. Embeddings, biases and normalization layers use AdamW. Matrix products run on the
 * current TensorFlow.js backend.
 */
export class Muon extends AdamW {
  /** Holds the Nesterov momentum, which is then orthogonalized in place to give the step direction. */
  readonly #direction: Float32Array;

  constructor(layout: Layout, settings: OptimizerSettings) {
    super(layout, settings);
    this.#direction = new Float32Array(layout.size);
  }

  get orthogonalizedMomentum(): Float32Array {
    return this.mean;
  }

  protected override stepTensor(slot: TensorSlot, input: StepInput, into: Float32Array, places: Indices): void {
    const { role, shape, size, offset, kernels = 1 } = slot;
    if (role !== 'kernel') {
      super.stepTensor(slot, input, into, places);
      return;
    }
    const { clip, rate } = input;
    const of = partOf(slot, places);
    const direction = of(this.#direction);
    const gradient = of(input.gradient);
    const weights = of(input.weights);
    const matrix = this.#direction.subarray(offset, offset + size);
    if (places !== null) matrix.fill(0);
    meanAhead(direction, { mean: of(this.mean), gradient }, { clip, beta1: this.beta1 }, places);
    // A convolution is treated as a matrix with one column per filter.
    const width = shape.at(-1)!;
    const columns = width / kernels;
    for (let kernel = 0; kernel < kernels; kernel++) orthogonalizeColumns(matrix, kernel * columns, columns, width);
    const length = rate * stepLength(size / width, columns);
    directedStep(of(into), { direction, weights }, { length, decay: rate * this.decay }, places);
  }
}

/** Orthogonalizes `columns` columns of a matrix in place, starting at column `first`. */
function orthogonalizeColumns(whole: Float32Array, first: number, columns: number, width: number): void {
  // Load TensorFlow.js lazily. Every command imports this file for the optimizer names, but only training needs it.
  const core: Core = require('@tensorflow/tfjs-core');
  const rows = whole.length / width;
  const isWhole = columns === width;
  const matrix = isWhole ? whole : new Float32Array(rows * columns);
  for (let row = 0; row < rows && !isWhole; row++) {
    const start = row * width + first;
    matrix.set(whole.subarray(start, start + columns), row * columns);
  }
  // Do not return the array from `tidy`, which would search each of its elements for tensors.
  let direction = matrix;
  withSynchronousReads(core, () => {
    direction = orthogonalize(core, core.tensor2d(matrix, [rows, columns])).dataSync<'float32'>();
  });
  if (isWhole) whole.set(direction);
  for (let row = 0; row < rows && !isWhole; row++) {
    whole.set(direction.subarray(row * columns, (row + 1) * columns), row * width + first);
  }
}

/** Runs `work` in a `tidy` scope. WebGPU returns results only asynchronously, so `wasm` takes its place. */
function withSynchronousReads(core: Core, work: () => void): void {
  const isWebGpu = core.getBackend() === 'webgpu';
  // `setBackend` takes effect synchronously for a backend that has already started.
  if (isWebGpu) void core.setBackend('wasm');
  try {
    core.tidy(work);
  } finally {
    if (isWebGpu) void core.setBackend('webgpu');
  }
}

/**
 * Approximates the nearest semi-orthogonal matrix by Newton-Schulz iteration. Uses the backend's fused kernel if it has
 * one.
 */
export function orthogonalize(core: Core, given: Tensor2D): Tensor2D {
  if (core.getKernel('Orthogonalize', core.getBackend())) {
    return core
      .engine()
      .runKernel('Orthogonalize', { x: given }, { rounds: ITERATIONS, polynomial: [A, B, C] }) as Tensor2D;
  }
  const { add, div, matMul, maximum, mul, sqrt, square, sum } = core;
  const isTall = given.shape[0] > given.shape[1];
  let x = div<Tensor2D>(given, maximum(sqrt(sum(square(given))), MIN_NORM));
  for (let round = 0; round < ITERATIONS; round++) {
    const gram = matMul(x, x, isTall, !isTall);
    const factor = add<Tensor2D>(mul(gram, B), mul(matMul(gram, gram), C));
    x = add(mul(x, A), isTall ? matMul(x, factor) : matMul(factor, x));
  }
  return x;
}
