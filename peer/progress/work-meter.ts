import type { PeerName } from '../../src/sum/origin.ts';
import { contributes, type Member } from '../membership/member.ts';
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
  /** The totals at the end of the first window, and how much they still count. They are too coarse for a speed. */
  #first = { totals: new Map<PeerName, number>(), own: 0, weight: 0 };

  constructor({ members, swarm }: { readonly members: Members; readonly swarm: SwarmClock }) {
    this.#members = members;
    this.#swarm = swarm;
  }

  /** Returns the peers that are training, each with its samples per sample of this peer. A peer that is new has 1. */
  speeds(): { readonly member: Member; readonly speed: number }[] {
    const training = this.#members.live().filter(({ status }) => status?.state === 'training');
    return training.flatMap((member) => {
      const count = this.#counts.get(member.name);
      const speed = count?.ownRecent ? count.recent / count.ownRecent : 1;
      return speed > 0 ? { member, speed } : [];
    });
  }

  /**
   * Returns the contributing peers, each with its recent samples per sample of this peer, up to the present.
   *
   * @param uncounted This peer's samples since its last round.
   * @param lag The samples of another peer that may not have been announced yet.
   */
  recentWork(uncounted: number, lag: number): { readonly member: Member; readonly work: number }[] {
    const own = this.#swarm.own + uncounted;
    const workOf = ({ name, samples }: Member) => {
      const count = this.#counts.get(name);
      if (count === undefined && this.#own !== null) return 0;
      const { totals, own: ownFirst, weight } = this.#first;
      const early = totals.get(name) ?? 0;
      const theirs = count?.total ? weight * early + count.recent + samples - count.total : samples;
      const ownEarly = early > 0 ? weight * ownFirst : 0;
      const ours = Math.max(1, count?.total ? ownEarly + count.ownRecent + own - this.#own! : own);
      return Math.max(theirs, Math.min(ours, theirs + lag)) / ours;
    };
    const contributors = this.#members.live().filter(({ status }) => contributes(status));
    return contributors.map((member) => ({ member, work: workOf(member) }));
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
    this.#counts = new Map(this.#working().map((member) => [member.name, next(member)]));
    if (this.#own !== null) this.#first.weight *= RETENTION;
    else this.#first = { totals: new Map(this.#working().map(({ name, samples }) => [name, samples])), own, weight: 1 };
    this.#own = own;
  }

  #working(): Member[] {
    return this.#members.live().filter(({ status }) => status?.state === 'training' || status?.state === 'finishing');
  }
}
