import type { Capture } from '../../src/codecs/dead-zone-encoder.ts';
import type { Delta } from '../../src/sum/delta.ts';
import type { StepScaling } from './step-scaling.ts';

/** Each pass forgets this fraction of the residual per unit of density, so that most entries fade before they are sent. */
const DECAY_PER_DENSITY = 5;
const MAX_FORGOTTEN = 0.3;
/** Up to this agreement, the steps of other peers count as independent. Momentum alone causes some. */
const FREE_AGREEMENT = 0.15;
/** The factors on the contribution that make up for what is forgotten. */
const BOOST = { adaptive: 1.7, linear: 2 };
/** With more peers than this, several send the same entries, so an adaptive optimizer needs ever less of its boost. */
export const FEW_PEERS = 4;
/** The fraction of its unpublished steps that a peer keeps in its weights, if those of the others are independent. */
const KEPT_STEPS = 0.1;
/** At the highest rate of a stream, an update leaves this fraction of the energy of a noisy, dense tensor. */
const LEFT_OF_NOISE = 0.55;
/** The entries of each received update that are compared with the residual. */
const SAMPLES = 1024;
const SMOOTHING = 0.5;

export interface StreamConditions {
  readonly members: number;
  readonly scaling: StepScaling;
  /** The fraction of a partition's entries that an update holds. */
  readonly density: number;
  /** False while the residual may hold a jump, which has to be published in full. */
  readonly mayDecay: boolean;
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
  /** How much of another peer's update this peer's residual holds too. Peers are assumed to agree at first. */
  #agreement = 1;
  /** The dot products of this pass's received updates with the residual, and with themselves. */
  #withResidual = 0;
  #squares = 0;
  /**
   * For each tensor, from 0 if its last update held its whole residual to 1 if it was as lossy as that of noise. It scales
   * the decay, the boost and the reduction of the lookahead.
   */
  readonly #lossiness: Float64Array;

  constructor(tensors: number) {
    this.#lossiness = new Float64Array(tensors).fill(1);
  }

  published(captures: readonly Capture[]): void {
    for (const { tensor, left } of captures) this.#lossiness[tensor] = Math.min(1, left / LEFT_OF_NOISE);
  }

  received({ positions, values }: Delta, residual: Float32Array, unit: number): void {
    if (positions === null) return;
    const stride = Math.ceil(values.length / SAMPLES);
    for (let k = 0; k < values.length; k += stride) {
      const value = unit * values[k]!;
      this.#withResidual += stride * value * residual[positions[k]!]!;
      this.#squares += stride * value * value;
    }
  }

  endPass(): void {
    const agreement = this.#withResidual / this.#squares - FREE_AGREEMENT;
    if (this.#squares > 0) this.#agreement += SMOOTHING * (Math.max(0, Math.min(1, agreement)) - this.#agreement);
    this.#withResidual = this.#squares = 0;
  }

  /** Returns the factors of the tensor with this index. */
  factors(tensor: number, { members, scaling, density, mayDecay }: StreamConditions): StreamFactors {
    if (members === 1) return { decay: 1, contribution: 1, lookahead: 1 };
    const agreement = scaling === 'linear' ? 1 : this.#agreement;
    const plain = 1 / Math.sqrt(members * (1 + (members - 1) * agreement));
    if (!mayDecay) return { decay: 1, contribution: plain, lookahead: 1 / plain };
    const lossiness = this.#lossiness[tensor]!;
    const share = scaling === 'linear' ? 1 : Math.min(1, FEW_PEERS / members) ** 2;
    const contribution = (1 + lossiness * share * (BOOST[scaling] - 1)) * plain;
    // Where peers agree, the others hold the same steps, and will publish them.
    const kept = Math.min(1, 1 - lossiness * (1 - KEPT_STEPS) + (members - 1) * this.#agreement);
    return {
      decay: 1 - lossiness * Math.min(MAX_FORGOTTEN, DECAY_PER_DENSITY * density),
      contribution,
      lookahead: kept / contribution,
    };
  }
}
