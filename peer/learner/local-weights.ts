import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { addScaled, writeFloats } from '../../src/kernels/elementwise.ts';
import type { UnprunedIndices } from '../../src/kernels/float-vectors.ts';
import { type Fingerprint, LinearHash } from '../../src/sum/fingerprint.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { GradientCorrector } from '../sync/variates/gradient-corrector.ts';

/** A copy of the shared sum, and of what a peer has added to it in private. */
export interface SharedCopy {
  readonly sum: Int32Array;
  readonly offset: Float32Array | null;
}

/** An optimizer that subtracts its step from `weights` in place. */
interface FusedOptimizer<Input> {
  step(input: Input, weights: Float32Array, kept: UnprunedIndices): void;
}

/** The weights in the form of an accumulator whose shared sum is zero, and whose residual holds them. */
interface AccumulatorView extends Pick<LocalWeights, 'readShared' | 'fingerprint'> {
  readonly size: number;
  readonly unit: number;
  readonly sum: { readonly values: Int32Array };
  readonly residual: Float32Array;
  applyStep<Input>(optimizer: FusedOptimizer<Input>, input: Input, kept?: UnprunedIndices): void;
}

/** A learner's access to the weights of its peer. Every array is a flat vector of `layout.size` elements. */
export class LocalWeights {
  readonly layout: TensorLayout;
  /** This peer's own weights. An optimizer may change them in place, instead of calling `applyStep`. */
  readonly values: Float32Array;
  /** @deprecated Use `values`. */
  readonly lookahead: { readonly ahead: Float32Array; readonly factor: number; onStep(step: Float32Array): void };
  readonly #config: SwarmConfig;
  readonly #variates: GradientCorrector;
  readonly #shared: () => SharedCopy;
  #view: AccumulatorView | undefined;

  constructor(config: SwarmConfig, variates: GradientCorrector, shared: () => SharedCopy) {
    this.layout = config.layout;
    this.values = new Float32Array(config.layout.size);
    this.lookahead = { ahead: this.values, factor: 1, onStep() {} };
    this.#config = config;
    this.#variates = variates;
    this.#shared = shared;
  }

  /** @deprecated Use `values`. */
  get replica(): AccumulatorView {
    this.#view ??= {
      size: this.layout.size,
      unit: this.#unit,
      sum: { values: new Int32Array(this.layout.size) },
      residual: this.values,
      applyStep: (optimizer, input, kept = null) => optimizer.step(input, this.values, kept),
      readShared: (into) => this.readShared(into),
      fingerprint: () => this.fingerprint(),
    };
    return this.#view;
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
    writeFloats(into, sum, this.#unit);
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

  get #unit(): number {
    return fixedPointUnit(this.#config.exchange.latticeBits);
  }
}
