import { addScaled } from '../../src/kernels/elementwise.ts';
import type { SimulatedLoop } from './simulated-loops.ts';

/** A client's part of the control variates, for a model whose tensors are vectors. */
export class VectorVariates {
  readonly correction: Float32Array;
  readonly #loop: SimulatedLoop;
  readonly #mean: Float32Array;

  constructor(loop: SimulatedLoop) {
    this.correction = new Float32Array(loop.weights.length);
    this.#loop = loop;
    this.#mean = new Float32Array(loop.weights.length);
  }

  /** Call in each step. It changes the gradient in place. */
  correct(gradient: Float32Array): void {
    const { orders, config, sidecar } = this.#loop;
    const mean = this.#mean;
    for (let k = 0; k < mean.length; k++)
      mean[k] = 0.9 * (Number.isFinite(mean[k]) ? mean[k]! : 0) + 0.1 * gradient[k]!;
    if (orders.correction) this.#download(orders.correction);
    addScaled(gradient, this.correction, 1);
    const ranks = orders.announce;
    if (ranks === undefined) return;
    const factors = config.layout.tensors.flatMap(({ offset, size }, tensor) =>
      ranks[tensor] ? [...mean.subarray(offset, offset + size), 1] : [],
    );
    if (factors.length > 0) sidecar.variates!.upload(Float32Array.from(factors), 0, ranks);
  }

  #download(ranks: readonly number[]): void {
    let rest = this.#loop.sidecar.variates!.correction;
    this.correction.fill(0);
    for (const [tensor, { offset, size }] of this.#loop.config.layout.tensors.entries()) {
      for (let product = 0; product < ranks[tensor]!; product++, rest = rest.subarray(size + 1))
        addScaled(this.correction.subarray(offset, offset + size), rest.subarray(0, size), rest[size]!);
    }
  }
}
