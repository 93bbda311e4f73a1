import { lerp } from '../../../src/support/lerp.ts';
import { crowdingOf, GAIN, LINEAR_PEERS } from './factors.ts';

/**
 * The gain adapts until the overshoot equals this value. Each pass then undoes this fraction of the weights' movement
 * in the previous pass.
 */
const TARGET_OVERSHOOT = 0.1;
/**
 * The weight of the latest pass in the moving average of the overshoot. It is also the step size with which `log(gain)`
 * adapts to that average.
 */
const ADAPTATION = 0.45;
/**
 * The loss counts as flat if a loop undoes less than this fraction of the received updates in a pass. The benchmark's
 * networks undo under 0.01, and a well-conditioned regression 0.05 and more.
 */
const FLAT_RESPONSE = 0.02;

/**
 * Dot products over a tensor's sampled entries. `moved` is the sum of the other peers' updates that arrived during the
 * previous pass.
 */
export interface Response {
  /** `<contribution, moved>`, where the contribution is what this peer has added to its residual. */
  along: number;
  /** `<moved, moved>` */
  energy: number;
}

/** Lowers a tensor's gain only as far as is needed to keep the sum of a large swarm from overshooting. */
export class MeasuredGain {
  /** Accumulates the dot products of the current pass. */
  readonly response: Response = { along: 0, energy: 0 };
  /** The fraction of `moved` (see `Response`) that the swarm would undo if all peers contributed as this one does. */
  #overshoot = 0;
  /**
   * The gain as a multiple of the initial gain for the current swarm size. Storing this ratio makes the gain change at
   * once when peers join or leave.
   */
  #ratio = 1;
  /** The fraction of `moved` that this peer alone undoes. Null until it has been measured. */
  #undone: number | null = null;

  /** Whether the loss hardly depends on the directions in which the updates move this tensor back and forth. */
  get isFlat(): boolean {
    return this.#undone !== null && this.#undone < FLAT_RESPONSE;
  }

  /** Returns the gain for a swarm of this size. For up to four peers, the result is always `GAIN`. */
  of(peers: number): number {
    const crowding = crowdingOf(peers);
    return Math.min(GAIN, Math.max(GAIN / crowding ** 4, (this.#ratio * GAIN) / crowding));
  }

  /** Call after the tensor's last block of a pass. */
  endPass(peers: number): void {
    const { along, energy } = this.response;
    if (energy === 0) return;
    this.response.along = this.response.energy = 0;
    this.#undone = lerp(this.#undone ?? 0, Math.max(0, Math.min(1, -along / energy)), ADAPTATION);
    if (peers <= LINEAR_PEERS) return;
    this.#overshoot = lerp(this.#overshoot, Math.max(-1, Math.min(1, (-peers * along) / energy)), ADAPTATION);
    const growth = Math.exp(ADAPTATION * (TARGET_OVERSHOOT - Math.max(0, this.#overshoot)));
    this.#ratio = (growth * this.of(peers) * crowdingOf(peers)) / GAIN;
  }
}
