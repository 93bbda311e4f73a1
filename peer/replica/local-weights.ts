import { addScaled } from '../../src/compute/vectors.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { type Lookahead, weightsAhead } from './lookahead.ts';
import type { Replica } from './replica.ts';

/** A learner's handle on its peer's weights. Every array is a flat vector of `layout.size` elements. */
export class LocalWeights {
  readonly layout: TensorLayout;
  /** For learners that fuse their optimizer step with the residual update. */
  readonly replica: Replica;
  readonly lookahead: Lookahead;

  constructor(layout: TensorLayout, replica: Replica, lookahead: Lookahead) {
    this.layout = layout;
    this.replica = replica;
    this.lookahead = lookahead;
  }

  /** Writes the weights at which to take the next gradient: the shared weights plus the lookahead. */
  readLocal(into: Float32Array): void {
    weightsAhead(this.replica, this.lookahead, into, null);
  }

  /** Writes the shared weights, which end up identical on all peers. */
  readShared(into: Float32Array): void {
    this.replica.shared(into);
  }

  /** Subtracts one optimizer step, such as `learningRate * gradient`. It stays in the residual until it is published. */
  applyStep(step: Float32Array): void {
    this.replica.learn({ latest: step, step: (_, residual) => addScaled(residual, step, -1) }, null);
    this.lookahead.learned(step);
  }
}
