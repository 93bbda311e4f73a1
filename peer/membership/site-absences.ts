import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { contributes, type Member } from './member.ts';
import type { Members } from './members.ts';
import type { OwnShard } from './shard-assignment.ts';

/** From this skew on, a model that trains on without a site forgets what it has learned from that site. */
const FORGETTING_SKEW = 0.5;
/** The others may take this many steps without a site, which is also how far apart loops of equal length end. */
export const GRACE_STEPS = 8;
/** The skew shows after all sites have taken about this many steps together. */
const MEASURING_STEPS = 20;
/** In a large swarm, it is normal that a smaller part of the sites is away. */
const MIN_ABSENT_SHARE = 1 / 4;

/** What a checkpoint keeps of `SiteAbsences`. */
export interface SavedAbsences {
  /** The highest `Fairness.skew` so far. Null until it has been measured. */
  readonly skew: number | null;
  /** Pairs of a shard and the steps that it has yet to make up. */
  readonly missedSteps: readonly (readonly [number, number])[];
  /** See `ShardConflict.disagreedAtFirst`. A resumed peer could not measure it again. */
  readonly disagreedAtFirst?: boolean | undefined;
}

export interface SiteAbsencesComponents {
  readonly members: Members;
  readonly shard: OwnShard;
  /** Returns the steps that this peer has taken, including those before any restart. */
  readonly steps: () => number;
}

/** Finds the non-IID sites that were away at the end of the training, so that the model has forgotten their data. */
export class SiteAbsences {
  readonly #components: SiteAbsencesComponents;
  readonly #config: Pick<SwarmConfig, 'peers' | 'batchSize'>;
  #skew: number | null = null;
  #disagreedAtFirst: boolean | undefined;
  /** For each shard, the steps that this peer has taken without it, less those since it has returned. */
  #missedSteps = new Map<number, number>();
  /** The shards that have missed more than `GRACE_STEPS`, and have not yet been back for as long. */
  #absent = new Set<number>();
  /** The shards that have left before the skew could show, and have not returned. */
  #leftEarly = new Set<number>();
  /** The shards of `markAbsent`. Any other loop that finishes makes up for an absence while it waits. */
  readonly #outlasted = new Set<number>();
  #jointSteps = 0;

  constructor(components: SiteAbsencesComponents, config: Pick<SwarmConfig, 'peers' | 'batchSize'>) {
    this.#components = components;
    this.#config = config;
  }

  /** Call after each round. `skew` is undefined if the exchange does not measure it. */
  advance(roundSteps: number, skew: number | undefined, disagreedAtFirst: boolean | undefined): void {
    this.#disagreedAtFirst ??= disagreedAtFirst;
    const { members } = this.#components;
    const { peers, batchSize } = this.#config;
    const present = this.#presentShards();
    for (let shard = 0; shard < peers; shard++) {
      if (present.has(shard)) this.#leftEarly.delete(shard);
      const missed = (this.#missedSteps.get(shard) ?? 0) + (present.has(shard) ? -roundSteps : roundSteps);
      if (missed > 0) this.#missedSteps.set(shard, missed);
      else this.#missedSteps.delete(shard);
      if (missed > GRACE_STEPS) this.#absent.add(shard);
      else if (missed <= 0) this.#absent.delete(shard);
    }
    this.#jointSteps = this.#missedSteps.size === 0 ? this.#jointSteps + roundSteps : 0;
    // A low skew proves nothing while a site is away or has hardly trained, or just after a restart.
    const isMeasured =
      this.#jointSteps >= MEASURING_STEPS && members.everyLive(({ samples }) => samples >= MEASURING_STEPS * batchSize);
    // The highest value counts, because the updates stop conflicting once the model fits all sites.
    if (skew !== undefined && (isMeasured || skew >= FORGETTING_SKEW)) this.#skew = Math.max(this.#skew ?? 0, skew);
  }

  /** Whether each peer pulls the model toward its own data. Small random shards do too, once it overfits. */
  get isSkewed(): boolean {
    return (this.#skew ?? 0) >= FORGETTING_SKEW;
  }

  /** Whether the skew is more than sampling noise, because the peers have disagreed from the start. */
  get doSitesDiffer(): boolean {
    return this.isSkewed && this.#disagreedAtFirst === true;
  }

  /** Counts live peers as absent, because the others have gone on without them. */
  markAbsent(members: readonly Member[]): void {
    for (const { status, samples } of members) {
      const shard = status?.shard ?? null;
      if (shard === null || shard >= this.#config.peers) continue;
      this.#outlasted.add(shard);
      if (this.#absent.has(shard)) continue;
      this.#absent.add(shard);
      this.#missedSteps.set(shard, GRACE_STEPS);
      if (samples < MEASURING_STEPS * this.#config.batchSize) this.#leftEarly.add(shard);
    }
  }

  /** Returns the forgotten shards by this peer's count. If the skew is unknown, those that have hardly trained. */
  forgotten(): number[] {
    const isTooShort = !this.isSkewed && this.#components.steps() < 2 * MEASURING_STEPS;
    const shards = this.#suspects();
    return isTooShort || shards.length < MIN_ABSENT_SHARE * this.#config.peers ? [] : shards;
  }

  save(): SavedAbsences {
    return {
      skew: this.#skew,
      disagreedAtFirst: this.#disagreedAtFirst,
      missedSteps: this.#suspects().map((shard) => [shard, this.#missedSteps.get(shard) ?? 0]),
    };
  }

  restore({ skew, missedSteps, disagreedAtFirst }: SavedAbsences): void {
    this.#disagreedAtFirst = disagreedAtFirst;
    this.#skew = skew;
    this.#missedSteps = new Map(missedSteps.filter(([shard]) => shard < this.#config.peers));
    this.#absent = new Set(this.#missedSteps.keys());
    this.#leftEarly = new Set(this.#absent);
  }

  #suspects(): number[] {
    if (this.#skew !== null) return this.isSkewed ? [...this.#absent] : [];
    const { peers, batchSize } = this.#config;
    const present = this.#presentShards();
    for (const { live, status, samples } of this.#components.members.all()) {
      if (live || status === null || status.shard === null || present.has(status.shard)) continue;
      // A learner's peer that has missed no round has finished, however slow it was.
      const hasLeft = status.loop ? status.shard < peers : this.#missedSteps.has(status.shard);
      if (hasLeft && samples < MEASURING_STEPS * batchSize) this.#leftEarly.add(status.shard);
    }
    return [...this.#leftEarly];
  }

  #presentShards(): Set<number | null> {
    const { members, shard: own } = this.#components;
    const present = [...members.all()].filter((member) => this.#isPresent(member));
    return new Set([own.number, ...present.map(({ status }) => status!.shard)]);
  }

  /** A site that returns makes up for its absence only from its first step on. */
  #isPresent({ live, status }: Member): boolean {
    if (status?.loop?.final) return !this.#outlasted.has(status.shard!);
    return live && contributes(status) && !(status!.state === 'ready' && this.#absent.has(status!.shard!));
  }
}
