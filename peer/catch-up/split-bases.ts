import type { UpdateLog } from '../../src/sum/update-log.ts';
import type { VersionVector } from '../../src/sum/version-vector.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { AccumulatorHost } from '../accumulator/accumulator-host.ts';
import type { SplitBase } from '../accumulator/vectors/split-base.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { Member } from '../membership/member.ts';

/** The peers of the other side are lost one by one. Those that follow a copy within this time need no new one. */
export const SAME_SPLIT_MS = 10_000;
/** A base outlasts its split by this long, because the first status messages after it may be old ones. */
export const KEEP_BASE_MS = 60_000;

export interface SplitBasesComponents {
  readonly clock: Clock;
  readonly accumulator: Pick<AccumulatorHost, 'copyBase'>;
  readonly log: UpdateLog;
  /** The version vector of all received and published updates. */
  readonly arrived: VersionVector;
  readonly reporter: Pick<EventReporter, 'warnOfFailure'>;
}

interface Split {
  readonly lost: Set<Member>;
  /** Null while it is being copied, or if that has failed. */
  base: SplitBase | null;
  /** Infinite until the copying has ended. */
  copiedMs: number;
  /** The last time at which the split had not healed. */
  openMs: number;
}

/** Keeps a base for the oldest and the newest network split that has not healed. See peer/catch-up/README.md. */
export class SplitBases {
  readonly #components: SplitBasesComponents;
  #splits: Split[] = [];
  #unreachable = new Set<Member>();
  #copying: Promise<void> = Promise.resolve();

  constructor(components: SplitBasesComponents) {
    this.#components = components;
  }

  /** Call periodically with the peers that may be training on another side. */
  check(unreachable: readonly Member[]): void {
    const nowMs = this.#components.clock.nowMs();
    const lost = unreachable.filter((member) => !this.#unreachable.has(member));
    this.#unreachable = new Set(unreachable);
    for (const split of this.#splits) if (this.#isOpen(split)) split.openMs = nowMs;
    this.#splits = this.#splits.filter(({ openMs }) => nowMs - openMs < KEEP_BASE_MS);
    if (lost.length === 0) return;
    const newest = this.#splits.at(-1);
    if (newest !== undefined && nowMs - newest.copiedMs < SAME_SPLIT_MS) {
      for (const member of lost) newest.lost.add(member);
      return;
    }
    const split = { lost: new Set(lost), base: null, copiedMs: Number.POSITIVE_INFINITY, openMs: nowMs };
    this.#splits = [...this.#splits.slice(0, 1), split];
    this.#copying = this.#copy(split);
  }

  /** Returns the base that is nearest to where a snapshot has parted from this peer, if it is within `limit` updates. */
  nearest(snapshot: VersionVector, limit: number): SplitBase | null {
    let nearest: { base: SplitBase | null; distance: number } = { base: null, distance: limit };
    for (const { base } of this.#splits) {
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

  async stop(): Promise<void> {
    this.clear();
    await this.#copying;
  }

  /** Whether a peer of the other side is still lost, or none of the updates that it has since published has arrived. */
  #isOpen({ lost, base }: Split): boolean {
    const { arrived } = this.#components;
    const isAhead = ({ live, status }: Member) =>
      live &&
      status !== null &&
      arrived.get(status.origin) < status.published &&
      arrived.get(status.origin) <= (base?.vector.get(status.origin) ?? 0);
    return lost.values().some((member) => this.#unreachable.has(member) || isAhead(member));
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
