import { addScaled } from '../../src/compute/vectors.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { Replica } from '../replica/replica.ts';
import type { GradientCorrector } from '../sync/variates/gradient-corrector.ts';
import type { LookaheadBuffer } from './lookahead-buffer.ts';
import { writeLocalWeights } from './lookahead-buffer.ts';

/** A learner's access to the weights of its peer. Every array is a flat vector of `layout.size` elements. */
export class LocalWeights {
  readonly layout: TensorLayout;
  /** Low-level access for learners that fuse the optimizer step with the residual update. */
  readonly replica: Replica;
  readonly lookahead: LookaheadBuffer;

  readonly #variates: GradientCorrector | null;

  constructor(
    layout: TensorLayout,
    replica: Replica,
    lookahead: LookaheadBuffer,
    variates: GradientCorrector | null = null,
  ) {
    this.#variates = variates;
    this.layout = layout;
    this.replica = replica;
    this.lookahead = lookahead;
  }

  /** Whether control variates need the mean gradient at the moment. */
  get tracksGradients(): boolean {
    return this.#variates?.isTracking ?? false;
  }

  /** Writes this peer's own weights to `into`. Compute gradients at these weights. */
  readLocal(into: Float32Array): void {
    writeLocalWeights(this.replica, this.lookahead, into, null);
  }

  /** Writes the shared weights to `into`. They are identical on all peers that have applied the same updates. */
  readShared(into: Float32Array): void {
    this.replica.readShared(into);
  }

  /**
   * Applies control variates to a gradient in place, which matters if the peers' data differs. Call it once per step, just
   * before the optimizer.
   *
   * @param scale The factor by which the optimizer will multiply the gradient to clip it.
   */
  correctGradient(gradient: Float32Array, scale = 1): void {
    this.#variates?.correct(gradient, scale);
  }

  /**
   * Subtracts one optimizer step, such as `learningRate * gradient`. The step is accumulated in the residual, and
   * reaches the shared weights when it is published.
   */
  applyStep(step: Float32Array): void {
    this.replica.applyStep({ latest: step, step: (_, residual) => addScaled(residual, step, -1) }, null);
    this.lookahead.onStep(step);
  }
}
