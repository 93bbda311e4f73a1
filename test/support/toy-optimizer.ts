import type { Layout } from '../../src/config/variable-layout.ts';
import type { UnprunedIndices } from '../../src/kernels/float-vectors.ts';
import type { Delta } from '../../src/sum/delta.ts';
import type { Optimizer, StepInput } from '../../trainer/optimizers/optimizer.ts';

/** Adagrad (Duchi, Hazan, Singer, JMLR 2011), with a counter beside it: state of another shape than SGD's. */
export class ToyOptimizer implements Optimizer {
  readonly #squares: Float32Array;
  readonly #steps = new Float32Array(1);
  readonly state: readonly Float32Array[];

  constructor({ size }: Layout) {
    this.#squares = new Float32Array(size);
    this.state = [this.#squares, this.#steps];
  }

  get steps(): number {
    return this.#steps[0]!;
  }

  step({ gradient: whole, clip, rate }: StepInput, into: Float32Array, kept: UnprunedIndices): void {
    const gradient = whole.map((value) => clip * value);
    const squares = this.#squares;
    this.#steps[0]!++;
    for (const places of kept ?? [into.keys()]) {
      for (const i of places) {
        squares[i]! += gradient[i]! ** 2;
        into[i]! -= gradient[i] === 0 ? 0 : (rate * gradient[i]!) / Math.sqrt(squares[i]!);
      }
    }
  }

  /** Nothing of it goes on by itself. */
  published(_delta: Delta): void {}

  clearPruned(mask: Uint8Array): void {
    for (let i = 0; i < mask.length; i++) if (mask[i] === 0) this.#squares[i] = 0;
  }

  reset(): void {
    for (const vector of this.state) vector.fill(0);
  }
}
