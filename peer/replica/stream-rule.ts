import type { Capture } from '../../src/codecs/dead-zone-encoder.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt } from '../../src/sum/tensor-layout.ts';
import type { StepScaling } from './step-scaling.ts';

/** Up to this agreement, the steps of other peers count as independent. Momentum alone causes some. */
const FREE_AGREEMENT = 0.15;
/** The entries of each received update that are compared with the residual. */
const SAMPLES = 1024;
const SMOOTHING = 0.5;
/** Updates that publish less of the residual than this are a backlog of older steps. From twice as much, they are recent. */
const LEAST_PUBLISHED = 0.2;
/** With non-IID shards, a replica begins a pass this far behind the shared weights, so that its steps center on them. */
const KEPT_IN_CONFLICT = -0.5;

export interface StreamConditions {
  readonly members: number;
  readonly scaling: StepScaling;
  /** False while the residual may hold a jump, which has to be published in full. */
  readonly mayDecay: boolean;
  /** See `ShardConflict.level`. */
  readonly conflict: number;
}

/** How a streamed sync updates its partition: `residual = decay * residual + contribution * steps`. */
export interface StreamFactors {
  readonly decay: number;
  readonly contribution: number;
  /** The multiple of the residual that is added to the shared weights. */
  readonly lookahead: number;
}

/** Derives the factors of streamed syncs from the swarm's size and agreement, and from what updates capture. See docs/algorithm.md. */
export class StreamRule {
  readonly #layout: TensorLayout;
  /** How much of another peer's update this peer's residual holds too. Peers are assumed to agree at first. */
  #agreement = 1;
  /** The dot products of this pass's received updates with the residual, and with themselves. */
  #withResidual = 0;
  #squares = 0;
  /** The last capture of each tensor. Until there is one, nothing counts as captured. */
  readonly #captures: Capture[];

  constructor(layout: TensorLayout) {
    this.#layout = layout;
    this.#captures = layout.tensors.map((_, tensor) => ({ tensor, left: 1, scale: 1 }));
  }

  published(captures: readonly Capture[]): void {
    for (const capture of captures) this.#captures[capture.tensor] = capture;
  }

  received({ positions, offset, values }: Delta, residual: Float32Array, unit: number): void {
    if (positions === null) return;
    const stride = Math.ceil(values.length / SAMPLES);
    for (let k = 0; k < values.length; k += stride) {
      const position = offset + positions[k]!;
      // The sender has scaled its update about as this peer does.
      const value = (unit * values[k]!) / this.#captures[tensorIndexAt(this.#layout, position)]!.scale;
      this.#withResidual += stride * value * residual[position]!;
      this.#squares += stride * value * value;
    }
  }

  endPass(): void {
    const agreement = this.#withResidual / this.#squares - FREE_AGREEMENT;
    if (this.#squares > 0) this.#agreement += SMOOTHING * (Math.max(0, Math.min(1, agreement)) - this.#agreement);
    this.#withResidual = this.#squares = 0;
  }

  /** Returns 1 if a tensor's updates follow the latest steps, and falls to 0 if they are a backlog. */
  recency(tensor: number): number {
    return Math.max(0, Math.min(1, this.#publishedShare(tensor) / LEAST_PUBLISHED - 1));
  }

  /**
   * Returns the factors of the tensor with this index.
   *
   * @param overlap The fraction of the entries in other peers' updates of it that this peer changes too.
   */
  factors(tensor: number, overlap: number, conditions: StreamConditions): StreamFactors {
    const { members, scaling, mayDecay, conflict } = conditions;
    const agreement = scaling === 'linear' ? 1 : this.#agreement;
    const peers = 1 + (members - 1) * overlap;
    const synchronous = 1 / Math.sqrt(peers * (1 + (peers - 1) * agreement));
    if (members === 1 || !mayDecay) return { decay: 1, contribution: synchronous, lookahead: 1 / synchronous };
    const { left } = this.#captures[tensor]!;
    const published = this.#publishedShare(tensor);
    // Only what other peers learn too may be forgotten.
    const forgettable = overlap * left;
    // The second factor restores what a lasting direction loses to the decay.
    const contribution = synchronous * (1 + forgettable * (1 - published));
    // Where peers agree, the others hold the same steps, and will publish them.
    const agreed = Math.min(1, 1 - overlap + published ** 3 + (members - 1) * this.#agreement);
    const kept = agreed + conflict * overlap * this.recency(tensor) * (KEPT_IN_CONFLICT - agreed);
    return { decay: 1 - forgettable * published, contribution, lookahead: kept / contribution };
  }

  /** Returns the fraction of a tensor's residual that its last update has published. */
  #publishedShare(tensor: number): number {
    const { left, scale } = this.#captures[tensor]!;
    return scale * (1 - left);
  }
}
