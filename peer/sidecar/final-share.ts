import type { Delta, Range } from '../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../src/sum/tensor-layout.ts';
import type { LoopWeights } from './loop-weights.ts';
import { RangeMap } from './range-map.ts';

/** The entries of each received update that are compared with the residual. */
const SAMPLES = 256;
/** The fraction of its past that a count keeps with each pass. */
const RETENTION = 0.9;

/**
 * Decides how much of a replica's unpublished change belongs in the final model. Where all peers change the same entries,
 * as in a dense layer, the final model is the mean of the replicas. Entries that only this peer changes, such as rare
 * rows of an embedding table, keep their whole change.
 */
export class FinalShare {
  readonly #layout: TensorLayout;
  /** For each tensor, the entries that other peers have sent, and those of them that this peer has changed too. */
  readonly #received: Float64Array;
  readonly #overlapping: Float64Array;
  /** The multiple of the residual that the loop's weights hold. It differs between partitions. */
  readonly #lookahead: RangeMap;
  /** Until then, a zero in the residual may only mean that its partition has not been synced. */
  #hasPassed = false;
  /** How much the replicas of all other peers count, relative to this one. Set it before the last upload. */
  others = 0;

  constructor(layout: TensorLayout) {
    this.#layout = layout;
    this.#received = new Float64Array(layout.tensors.length);
    this.#overlapping = new Float64Array(layout.tensors.length);
    this.#lookahead = new RangeMap(layout.size, 1);
  }

  received({ positions }: Delta, residual: Float32Array): void {
    if (positions === null || !this.#hasPassed || this.others > 0) return;
    const stride = Math.ceil(positions.length / SAMPLES);
    for (let k = 0; k < positions.length; k += stride) {
      const tensor = tensorIndexAt(this.#layout, positions[k]!);
      this.#received[tensor]! += stride;
      if (residual[positions[k]!] !== 0) this.#overlapping[tensor]! += stride;
    }
  }

  handedOut(range: Range, lookahead: number): void {
    this.#lookahead.set(range, lookahead);
  }

  endPass(): void {
    this.#hasPassed = true;
    for (const counts of [this.#received, this.#overlapping]) counts.set(counts.map((count) => RETENTION * count));
  }

  /** Returns the share of the tensor with this index. */
  of(tensor: number): number {
    const received = this.#received[tensor]!;
    return 1 / (1 + this.others * (received === 0 ? 1 : this.#overlapping[tensor]! / received));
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
    }
  }
}
