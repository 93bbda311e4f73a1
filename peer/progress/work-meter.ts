import type { PeerName } from '../../src/sum/origin.ts';
import type { Member } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';
import type { SwarmClock } from './swarm-clock.ts';

/** The fraction of its past that a count keeps with each window. */
const RETENTION = 0.7;

interface Count {
  /** The peer's total at the end of the last window, and a decaying sum of its increases. */
  readonly total: number;
  readonly recent: number;
  /** The same sum for this peer, over the same windows. */
  readonly ownRecent: number;
}

/** Measures how fast each training peer is, relative to this one. */
export class WorkMeter {
  readonly #members: Members;
  readonly #swarm: SwarmClock;
  #counts = new Map<PeerName, Count>();
  #own: number | null = null;

  constructor({ members, swarm }: { readonly members: Members; readonly swarm: SwarmClock }) {
    this.#members = members;
    this.#swarm = swarm;
  }

  /** Returns the peers that are training, each with its samples per sample of this peer. A peer that is new has 1. */
  speeds(): { readonly member: Member; readonly speed: number }[] {
    return this.#training().flatMap((member) => {
      const count = this.#counts.get(member.name);
      const speed = count?.ownRecent ? count.recent / count.ownRecent : 1;
      return speed > 0 ? { member, speed } : [];
    });
  }

  endWindow(): void {
    const { own } = this.#swarm;
    const ownIncrease = own - (this.#own ?? own);
    const next = ({ name, samples: total }: Member): Count => {
      const last = this.#counts.get(name);
      // The count of a peer that has just joined leaps to that of the swarm.
      if (!last?.total) return { total, recent: 0, ownRecent: 0 };
      const recent = RETENTION * last.recent + total - last.total;
      return { total, recent, ownRecent: RETENTION * last.ownRecent + ownIncrease };
    };
    this.#counts = new Map(this.#training().map((member) => [member.name, next(member)]));
    this.#own = own;
  }

  #training(): Member[] {
    return this.#members.live().filter(({ status }) => status?.state === 'training');
  }
}
