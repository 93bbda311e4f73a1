import type { Layout } from '../../src/config/variable-layout.ts';
import type { UnprunedIndices } from '../../src/kernels/float-vectors.ts';
import type { OptimizerSettings, StepInput } from './optimizer.ts';
import { Sgd } from './sgd.ts';

/** SGD with Nesterov momentum, in the formulation of Sutskever et al. (ICML 2013). */
export class Nesterov extends Sgd {
  readonly #latest: Float32Array;

  constructor(layout: Layout, settings: OptimizerSettings) {
    super(layout, settings);
    this.#latest = new Float32Array(layout.size);
  }

  override get latest(): Float32Array {
    return this.#latest;
  }

  override step(input: StepInput, into: Float32Array, kept: UnprunedIndices): void {
    this.addWeightDecay(input);
    const { velocity, momentum } = this;
    const latest = this.#latest;
    const { gradient } = input;
    const rate = input.rate * input.clip;
    for (const places of kept ?? [null]) {
      const count = places === null ? into.length : places.length;
      for (let k = 0; k < count; k++) {
        const i = places === null ? k : places[k]!;
        const change = rate * gradient[i]!;
        const v = momentum * velocity[i]! + change;
        velocity[i] = v;
        latest[i] = momentum * v + change;
        into[i]! -= latest[i]!;
      }
    }
  }

  override clearPruned(mask: Uint8Array): void {
    super.clearPruned(mask);
    for (let i = 0; i < mask.length; i++) if (mask[i] === 0) this.#latest[i] = 0;
  }

  override reset(): void {
    super.reset();
    this.#latest.fill(0);
  }
}
