import { lerp } from '../../../src/support/lerp.ts';
import { crowdingOf, GAIN } from './factors.ts';

/** The gain settles where the swarm undoes this fraction of its movement. */
const TARGET_OVERSHOOT = 0.1;
/** The weight of a pass in the mean overshoot, and the rate at which the gain follows that. */
const ADAPTATION = 0.45;

/** Dot products over a tensor's sampled entries. `moved` is the sum of the updates that arrived during the previous pass. */
export interface Response {
  /** `<contribution, moved>`, where the contribution is what this peer has added to its residual. */
  along: number;
  /** `<moved, moved>` */
  energy: number;
}

/** Lowers a tensor's gain only as far as is needed to keep the sum of a large swarm from overshooting. See README.md. */
export class MeasuredGain {
  /** Sums up the current pass. */
  readonly response: Response = { along: 0, energy: 0 };
  /** The fraction of its last movement that the swarm would undo if all peers contributed as this one does. */
  #overshoot = 0;
  /** The gain as a multiple of its initial value, so that it follows joins and departures at once. */
  #ratio = 1;

  /** Returns the gain for a swarm of this size. Its bounds meet at `GAIN` for up to four peers. */
  of(peers: number): number {
    const crowding = crowdingOf(peers);
    return Math.min(GAIN, Math.max(GAIN / crowding ** 4, (this.#ratio * GAIN) / crowding));
  }

  /** Call after the tensor's last block of a pass. */
  endPass(peers: number): void {
    const { along, energy } = this.response;
    if (energy === 0) return;
    this.#overshoot = lerp(this.#overshoot, Math.max(-1, Math.min(1, (-peers * along) / energy)), ADAPTATION);
    const growth = Math.exp(ADAPTATION * (TARGET_OVERSHOOT - Math.max(0, this.#overshoot)));
    this.#ratio = (growth * this.of(peers) * crowdingOf(peers)) / GAIN;
    this.response.along = this.response.energy = 0;
  }
}
