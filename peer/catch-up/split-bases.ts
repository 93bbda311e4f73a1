import type { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { UpdateLog } from '../../src/sum/update-log.ts';
import type { VersionVector } from '../../src/sum/version-vector.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { SplitBase } from '../accumulator/vectors/split-base.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { Members } from '../membership/members.ts';
import type { KeptBase } from './base-files.ts';

/** The peers of the other side are lost one by one. Those that follow a copy within this time need no new one. */
export const SAME_SPLIT_MS = 10_000;
/** A base outlasts its split by this long, because the first status messages after it may be old ones. */
export const KEEP_BASE_MS = 60_000;

export interface SplitBasesComponents {
  readonly clock: Clock;
  readonly accumulator: Pick<AccumulatorHost, 'copyBase'>;
  readonly identity: Identity;
  readonly members: Pick<Members, 'get'>;
  readonly log: UpdateLog;
  /** The version vector of all received and published updates. */
  readonly arrived: VersionVector;
  readonly reporter: Pick<EventReporter, 'warnOfFailure'>;
}

interface Split {
  readonly lost: Set<PeerName>;
  /** Null while it is being copied, or if that has failed. */
  base: SplitBase | null;
  /** Infinite until the copying has ended. */
  copiedMs: number;
  /** The last time at which the split had not healed. */
  openMs: number;
  /** The version vector of the checkpoint that the base has come with, if any. */
  readonly checkpoint?: VersionVector;
}

/** Keeps a base for the oldest and the newest network split that has not healed. See peer/catch-up/README.md. */
export class SplitBases {
  readonly #components: SplitBasesComponents;
  #splits: Split[] = [];
  #unreachable = new Set<PeerName>();
  #copying: Promise<void> = Promise.resolve();

  constructor(components: SplitBasesComponents) {
    this.#components = components;
  }

  /** The bases to save with a checkpoint. */
  get kept(): KeptBase[] {
    return this.#splits.flatMap(({ base, lost }) => (base === null ? [] : [{ base, lost }]));
  }

  /** Takes the bases that came with a checkpoint of this version vector. */
  restore(kept: readonly KeptBase[], checkpoint: VersionVector): void {
    const openMs = this.#components.clock.nowMs();
    this.#splits = kept.map((each) => ({ ...each, copiedMs: Number.NEGATIVE_INFINITY, openMs, checkpoint }));
  }

  /** Call if a restarted peer begins to train without some of the planned peers. `known` are those of its checkpoint. */
  onStartedShort(known: readonly PeerName[]): void {
    const lost = known.filter((name) => !this.#components.members.get(name)?.status);
    if (lost.length > 0 && this.#splits.length < 2) this.#add(lost);
  }

  /** Call periodically with the peers that may be training on another side. */
  check(unreachable: readonly PeerName[]): void {
    const nowMs = this.#components.clock.nowMs();
    const lost = unreachable.filter((name) => !this.#unreachable.has(name));
    this.#unreachable = new Set(unreachable);
    for (const split of this.#splits) if (this.#isOpen(split)) split.openMs = nowMs;
    this.#splits = this.#splits.filter(({ openMs }) => nowMs - openMs < KEEP_BASE_MS);
    if (lost.length === 0) return;
    const newest = this.#splits.at(-1);
    if (newest !== undefined && nowMs - newest.copiedMs < SAME_SPLIT_MS) {
      for (const name of lost) newest.lost.add(name);
    } else this.#add(lost);
  }

  /** Returns the base that is nearest to where a snapshot has parted from this peer, if it is within `limit` updates. */
  nearest(snapshot: VersionVector, limit: number): SplitBase | null {
    let nearest: { base: SplitBase | null; distance: number } = { base: null, distance: limit };
    for (const { base, checkpoint } of this.#splits) {
      if (checkpoint !== undefined && this.#mayHaveMerged(checkpoint, snapshot)) continue;
      const distance = base?.distance(this.#components.arrived, snapshot) ?? limit;
      if (distance < nearest.distance) nearest = { base, distance };
    }
    return nearest.base;
  }

  /** Call after updates have been dropped from the shared sum. A peer that is still lost then gets a new base. */
  clear(): void {
    this.#splits = [];
    this.#unreachable.clear();
  }

  /** Call after the run has ended with all peers that are in reach. */
  dropHealed(): void {
    this.#splits = this.#splits.filter((split) => this.#isOpen(split));
  }

  async stop(): Promise<void> {
    await this.#copying;
  }

  #add(lost: readonly PeerName[]): void {
    const openMs = this.#components.clock.nowMs();
    const split = { lost: new Set(lost), base: null, copiedMs: Number.POSITIVE_INFINITY, openMs };
    this.#splits = [...this.#splits.slice(0, 1), split];
    this.#copying = this.#copy(split);
  }

  /** Whether an earlier process has taken a new origin after the checkpoint, as it does to publish a merge. */
  #mayHaveMerged(checkpoint: VersionVector, snapshot: VersionVector): boolean {
    const { identity, arrived } = this.#components;
    return [...snapshot.entries(), ...arrived.entries()].some(
      ([origin, sequence]) => sequence > 0 && checkpoint.get(origin) === 0 && identity.isOfAnotherProcess(origin),
    );
  }

  /** Whether a peer of the other side is still lost, or none of the updates that it has since published has arrived. */
  #isOpen({ lost, base }: Split): boolean {
    const { arrived, members } = this.#components;
    return lost.values().some((name) => {
      const { live, status } = members.get(name) ?? {};
      // A restarted peer has no status of those that it has not met again.
      if (!status || this.#unreachable.has(name)) return true;
      const received = arrived.get(status.origin);
      return live && received < status.published && received <= (base?.vector.get(status.origin) ?? 0);
    });
  }

  async #copy(split: Split): Promise<void> {
    const { clock, accumulator, log, reporter } = this.#components;
    const logged = [...log.origins()].flatMap(
      (origin) => log.entriesAfter(origin, log.floor(origin), Number.POSITIVE_INFINITY).entries,
    );
    try {
      split.base = await accumulator.copyBase(logged);
    } catch (error) {
      if (!isFailure(error, 'STATE_UNUSABLE')) throw error;
      reporter.warnOfFailure(error, 'cannot copy the weights, so a long network split may lose training');
    }
    split.copiedMs = clock.nowMs();
  }
}
