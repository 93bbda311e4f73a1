import type { PeerName } from '../../src/sum/origin.ts';
import { formatList } from '../../src/support/format.ts';
import type { Member } from './member.ts';
import type { Members } from './members.ts';
import type { OwnShard } from './shard-assignment.ts';

export interface ShardCoverageComponents {
  readonly members: Members;
  readonly shard: OwnShard;
  /** Returns the sample count of every other peer, including those known only from a checkpoint or a snapshot. */
  readonly samplesOfOthers: () => Iterable<readonly [PeerName, number]>;
}

/** A peer's place among those that divide a data set. */
export interface DataShare {
  readonly index: number;
  readonly count: number;
}

/** Returns the place of a shard among those that are not `missing`. */
export function shareAmongPresent(shard: number, planned: number, missing: readonly number[]): DataShare {
  return { index: shard - missing.filter((each) => each < shard).length, count: planned - missing.length };
}

export function formatShards(shards: readonly number[]): string {
  return `${shards.length === 1 ? 'shard' : 'shards'} ${formatList(shards.map(String))}`;
}

export function describeMissing(shards: readonly number[]): string {
  return `the model lacks the data of ${formatShards(shards)}, which never trained or missed the end of the run`;
}

/** Tracks the planned shards on which nobody has trained. */
export class ShardCoverage {
  readonly #components: ShardCoverageComponents;
  /** The other shards that have no samples yet, each with whether it had a peer when this one began to train. */
  readonly #untrained = new Map<number, boolean>();

  constructor(components: ShardCoverageComponents) {
    this.#components = components;
  }

  /** Call when this peer begins to train. */
  begin(planned: number): void {
    const { members, shard: own } = this.#components;
    const present = new Set(members.live().map(({ status }) => status?.shard));
    for (let shard = 0; shard < planned; shard++)
      if (shard !== own.number) this.#untrained.set(shard, present.has(shard));
  }

  /**
   * Returns the shards that have contributed nothing, in ascending order. A shard does not count if its peer was there
   * at the start and has stayed without a restart, because a short run may end before a slow peer's first step.
   */
  missing(): number[] {
    if (this.#untrained.size === 0) return [];
    const { members, samplesOfOthers } = this.#components;
    const staying = new Set<number>();
    for (const member of members.all()) {
      const shard = member.status?.shard ?? null;
      if (shard === null) continue;
      if (member.samples > 0) this.#untrained.delete(shard);
      else if ((member.live || hasFinished(member)) && member.past.length === 0) staying.add(shard);
    }
    const missing = [...this.#untrained].flatMap(([shard, wasPresent]) =>
      wasPresent && staying.has(shard) ? [] : shard,
    );
    if (missing.length === 0) return [];
    // A peer that left before this process started may have had any shard.
    const unplaced = [...samplesOfOthers()].filter(
      ([name, samples]) => samples > 0 && (members.get(name)?.status?.shard ?? null) === null,
    );
    return unplaced.length < missing.length ? missing : [];
  }
}

function hasFinished({ status }: Member): boolean {
  return Boolean(status!.loop ? status!.loop.final : status!.applied);
}
