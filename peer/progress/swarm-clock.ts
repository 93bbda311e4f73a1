import { MAX_SAMPLES_PEERS } from '../../protocols/snapshot/constants.ts';
import type { SnapshotHeader } from '../../protocols/snapshot/snapshot-fetch.ts';
import { type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { Members } from '../membership/members.ts';

/**
 * Another peer's sample count is capped at this multiple of the second-highest count. Honest machines rarely differ by
 * more. Without the cap, one false count could end the run. With it, a malicious peer can inflate the total of a
 * four-peer swarm about fivefold. The cap needs at least three peers, because with two either count could be false.
 */
const MAX_LEAD = 16;

/** Estimates how many samples all peers together have trained on. Schedules and limits follow this count. */
export class SwarmClock {
  /** The count that peers in lockstep have agreed on, which replaces the estimate. */
  agreed: number | null = null;
  readonly #members: Members;

  readonly #limitSamples: number;
  /** Sample counts from the frames of peers that are not members. */
  readonly #nonMembers = new Map<PeerName, number>();
  /** Secondhand sample counts, from snapshot headers and from the checkpoint. */
  readonly #secondhand = new Map<PeerName, number>();
  #own = 0;
  /**
   * Caches the totals and their inputs. They are read several times per round, and computing them visits every peer.
   */
  #cache = { own: -1, statuses: -1, generation: -1, totals: { count: 0, sum: 0, best: 0, next: 0 } };
  #isCacheStale = false;

  /** @param limitSamples The run's sample limit, which caps the count that any peer reports. */
  constructor(members: Members, limitSamples: number) {
    this.#members = members;

    this.#limitSamples = limitSamples;
  }

  get own(): number {
    return this.#own;
  }

  trained(samples: number): void {
    this.#own += samples;
  }

  /** Records the sample count in a frame from the peer `name`. The count includes samples before any restart. */
  recordPeer(name: PeerName, samples: number): void {
    const member = this.#members.get(name);
    if (member === undefined) this.#note(this.#nonMembers, name, samples);
    else member.samples = Math.max(member.samples, samples);
    this.#isCacheStale = true;
  }

  /** Records a secondhand sample count. All secondhand counts together are capped like the count of a single peer. */
  recordSecondhand(name: PeerName, samples: number): void {
    this.#note(this.#secondhand, name, samples);
  }

  /** Records the sample counts in a snapshot header. Ignores peers that have no updates in the snapshot. */
  recordSnapshotHeader({ vector, samples }: Pick<SnapshotHeader, 'vector' | 'samples'>, self: PeerName): void {
    const summed = new Set(vector.map(([origin]) => peerOf(origin)));
    for (const [name, count] of samples) {
      if (!summed.has(name)) continue;
      if (name === self) this.recordOwn(Math.min(count, this.#cap()));
      else this.recordSecondhand(name, count);
    }
  }

  /** Raises this peer's own count. An earlier process may have kept training after its last checkpoint. */
  recordOwn(samples: number): void {
    this.#own = Math.max(this.#own, Math.min(samples, this.#limitSamples));
  }

  samples(): number {
    if (this.agreed !== null) return this.agreed;
    const { count, sum, best, next } = this.#totals();
    const most = capOf(count, next);
    // Only the highest count can exceed the cap.
    const beyond = best > this.#own ? Math.max(0, best - most) : 0;
    let secondhand = 0;
    for (const [name, samples] of this.#secondhand) secondhand += Math.max(0, samples - this.#firstHandOf(name));
    return this.#own + sum - beyond + Math.min(secondhand, most);
  }

  /** Returns the best known sample count of every other peer. */
  ofOthers(): Iterable<readonly [PeerName, number]> {
    const all = new Map<PeerName, number>();
    for (const { name } of this.#members.all()) all.set(name, this.#firstHandOf(name));
    for (const counts of [this.#nonMembers, this.#secondhand]) {
      for (const [name, samples] of counts) all.set(name, Math.max(samples, all.get(name) ?? 0));
    }
    return all;
  }

  /** Returns the cap on a single peer's count. */
  #cap(): number {
    const { count, next } = this.#totals();
    return capOf(count, next);
  }

  /** Returns the number and sum of the other peers' firsthand counts, and the two highest counts including our own. */
  #totals(): { readonly count: number; readonly sum: number; readonly best: number; readonly next: number } {
    const { statuses, generation } = this.#members;
    const added = this.#cache;
    const stand = added.own === this.#own && added.statuses === statuses && added.generation === generation;
    if (!stand || this.#isCacheStale) {
      this.#cache = { own: this.#own, statuses, generation, totals: this.#addUp() };
      this.#isCacheStale = false;
    }
    return this.#cache.totals;
  }

  #addUp() {
    const totals = { count: 0, sum: 0, best: this.#own, next: 0 };
    const enter = (samples: number) => {
      totals.count++;
      totals.sum += samples;
      if (samples > totals.best) {
        totals.next = totals.best;
        totals.best = samples;
      } else if (samples > totals.next) {
        totals.next = samples;
      }
    };
    for (const member of this.#members.all()) enter(this.#firstHandOf(member.name, member));
    for (const [name, samples] of this.#nonMembers) if (this.#members.get(name) === undefined) enter(samples);
    return totals;
  }

  /** Returns the count that a peer itself reported in a frame or status message, or 0 if it has reported none. */
  #firstHandOf(name: PeerName, member = this.#members.get(name)): number {
    const reported = Math.min(member?.samples ?? 0, this.#limitSamples);
    return Math.max(reported, this.#nonMembers.get(name) ?? 0);
  }

  #note(counts: Map<PeerName, number>, name: PeerName, samples: number): void {
    const known = counts.get(name);
    if (known === undefined && counts.size === MAX_SAMPLES_PEERS) return;
    counts.set(name, Math.max(known ?? 0, Math.min(samples, this.#limitSamples)));
  }
}

/** Returns the cap on a single peer's count. `next` is the second-highest count. */
function capOf(others: number, next: number): number {
  return others > 1 ? MAX_LEAD * next : Number.POSITIVE_INFINITY;
}
