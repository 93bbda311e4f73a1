import type { Range } from '../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../src/sum/tensor-layout.ts';
import type { LoopWeights } from './loop-weights.ts';
import { RangeMap } from './range-map.ts';
import type { TensorFactors } from './sync-factors.ts';
import type { UpdateOverlap } from './update-overlap.ts';

/**
 * Decides how much of a replica's unpublished change belongs in the final model. Where all peers change the same entries,
 * as in a dense layer, the final model is the mean of the replicas. Entries that only this peer changes, such as rare
 * rows of an embedding table, keep their whole change.
 */
export class FinalShare {
  readonly #overlap: UpdateOverlap;
  readonly #layout: TensorLayout;
  /** The multiple of the residual that the loop's weights hold. It differs between tensors and partitions. */
  readonly #lookahead: RangeMap;
  /** How much the replicas of all other peers count, relative to this one. Set it before the last upload. */
  others = 0;

  constructor(layout: TensorLayout, overlap: UpdateOverlap) {
    this.#layout = layout;
    this.#overlap = overlap;
    this.#lookahead = new RangeMap(layout.size, 1);
  }

  /** Records the factors of the adjacent parts that a sync has handed out. */
  handedOut(parts: readonly (Range & TensorFactors)[]): void {
    this.#lookahead.set(parts.map(({ low, high, lookahead }) => ({ low, high, value: lookahead.residual })));
  }

  /** Returns the share of the tensor with this index. */
  of(tensor: number): number {
    return 1 / (1 + this.others * this.#overlap.of(tensor));
  }

  /**
   * Takes a chunk of a stream's last upload, and sets the residual to this peer's share of all that it has not published.
   *
   * @param hasJump Returns whether a range of the residual holds a jump, which has been averaged already.
   */
  take(weights: LoopWeights, values: Float32Array, offset: number, hasJump: (range: Range) => boolean): void {
    for (const slice of tensorSlices(this.#layout, { low: offset, high: offset + values.length })) {
      const share = this.of(tensorIndexAt(this.#layout, slice.low));
      for (const { low, high, value } of this.#lookahead.within(slice)) {
        if (!hasJump({ low, high })) weights.scaleResidual(low, high - low, share * value);
      }
      weights.takeSteps(values.subarray(slice.low - offset, slice.high - offset), slice.low, share);
      if (!hasJump(slice)) weights.limitByQueued(slice, share);
    }
  }
}
