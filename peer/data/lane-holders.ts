import { type Handover, LANES_PER_SHARE } from '../../protocols/status/data-ledger.ts';
import type { Member } from '../membership/member.ts';
import { shareOfLane } from './lanes.ts';

/** Says which shard trains on each lane. Peers that have seen the same status messages agree on that. */
export class LaneHolders {
  /** The shards that have a peer that trains, in ascending order. */
  readonly training: readonly number[];
  /** The shards whose loops have called `finish`. */
  readonly finished = new Set<number>();
  readonly #isTraining: ReadonlySet<number>;
  readonly #handovers: ReadonlyMap<number, Handover>;

  constructor(own: number, shares: number, members: Iterable<Member>, handovers: ReadonlyMap<number, Handover>) {
    const training = new Set([own]);
    for (const { live, status } of members) {
      if (status === null || status.shard === null || status.shard >= shares) continue;
      if (status.loop?.final) this.finished.add(status.shard);
      else if (live && status.applied === null && (status.state === 'ready' || status.state === 'training'))
        training.add(status.shard);
    }
    this.training = [...training].sort((a, b) => a - b);
    this.#isTraining = training;
    this.#handovers = handovers;
  }

  /** Whether a shard's peer has crashed, left or not yet started. */
  isLost(shard: number): boolean {
    return !this.#isTraining.has(shard) && !this.finished.has(shard);
  }

  /** A lane belongs to its own shard until it is handed over. The peers that train divide those of a lost shard. */
  holderOf(lane: number): number {
    const holder = this.#handovers.get(lane)?.[2] ?? shareOfLane(lane);
    return this.isLost(holder) ? this.training[lane % this.training.length]! : holder;
  }
}

/** The first lane of a share stays with its shard, so that every peer has something to train on. */
export function canHandOver(lane: number): boolean {
  return lane % LANES_PER_SHARE > 0;
}
