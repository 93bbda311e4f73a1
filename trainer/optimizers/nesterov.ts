import type { UnprunedIndices } from '../../src/kernels/float-vectors.ts';
import type { StepInput } from './optimizer.ts';
import { Sgd } from './sgd.ts';

/** SGD with Nesterov momentum, in the formulation of Sutskever et al. (ICML 2013). */
export class Nesterov extends Sgd {
  override step(input: StepInput, into: Float32Array, kept: UnprunedIndices): void {
    this.addWeightDecay(input);
    const { velocity, momentum } = this;
    const { gradient } = input;
    const rate = input.rate * input.clip;
    for (const places of kept ?? [null]) {
      const count = places === null ? into.length : places.length;
      for (let k = 0; k < count; k++) {
        const i = places === null ? k : places[k]!;
        const change = rate * gradient[i]!;
        const v = momentum * velocity[i]! + change;
        velocity[i] = v;
        into[i]! -= Math.fround(momentum * v + change);
      }
    }
  }
}
