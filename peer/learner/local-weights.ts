import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { addScaled, writeFloats } from '../../src/kernels/elementwise.ts';
import { type Fingerprint, LinearHash } from '../../src/sum/fingerprint.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { GradientCorrector } from '../sync/variates/gradient-corrector.ts';

/** A copy of the shared sum, and of what a peer has added to it in private. */
export interface SharedCopy {
  readonly sum: Int32Array;
  readonly offset: Float32Array | null;
}

/** A learner's access to the weights of its peer. Every array is a flat vector of `layout.size` elements. */
export class LocalWeights {
  readonly layout: TensorLayout;
  /** This peer's own weights. An optimizer may change them in place, instead of calling `applyStep`. */
  readonly values: Float32Array;
  readonly #config: SwarmConfig;
  readonly #variates: GradientCorrector;
  readonly #shared: () => SharedCopy;

  constructor(config: SwarmConfig, variates: GradientCorrector, shared: () => SharedCopy) {
    this.layout = config.layout;
    this.values = new Float32Array(config.layout.size);
    this.#config = config;
    this.#variates = variates;
    this.#shared = shared;
  }

  /** Whether control variates need the mean gradient at the moment. */
  get tracksGradients(): boolean {
    return this.#variates.isTracking;
  }

  /** Writes this peer's own weights to `into`. Compute gradients at these weights. */
  readLocal(into: Float32Array): void {
    into.set(this.values);
  }

  /** Writes the shared weights to `into`. They are identical on all peers that have applied the same updates. */
  readShared(into: Float32Array): void {
    const { sum, offset } = this.#shared();
    writeFloats(into, sum, fixedPointUnit(this.#config.exchange.latticeBits));
    if (offset !== null) addScaled(into, offset, 1);
  }

  /** Returns a hash of the shared weights. */
  fingerprint(): Fingerprint {
    return new LinearHash(this.#config.seed).ofVector(this.#shared().sum);
  }

  /**
   * Applies control variates to a gradient in place, which matters if the peers' data differs. Call it once per step, just
   * before the optimizer.
   *
   * @param scale The factor by which the optimizer will multiply the gradient to clip it.
   */
  correctGradient(gradient: Float32Array, scale = 1): void {
    this.#variates.correct(gradient, scale);
  }

  /**
   * Subtracts one optimizer step, such as `learningRate * gradient`. The step is accumulated in the residual, and
   * reaches the shared weights when it is published.
   */
  applyStep(step: Float32Array): void {
    addScaled(this.values, step, -1);
  }
}
