import type { PeerState } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { configError, type MurmurError } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';
import { describeMember, type EventReporter, MAX_LISTED_SHARDS } from '../events/event-reporter.ts';
import type { Member } from './member.ts';
import type { Members } from './members.ts';
import { freeShards, type OwnShard } from './shard-assignment.ts';

/**
 * A shard counts as taken only if its holder is still sending this long after it was first seen with the shard.
 * Otherwise, it may be a crashed peer that this one replaces.
 */
const CONFIRM_MS = 2_000;

export interface PeerConflictsComponents {
  readonly clock: Clock;
  readonly members: Members;
  readonly reporter: EventReporter;
  /** Disconnects a peer for good. */
  readonly expel: (peer: PeerName) => void;
}

export interface PeerConflictsInit {
  readonly self: PeerName;
  /** Planned number of peers, which is also the number of shards. */
  readonly planned: number;
  readonly shard: OwnShard;
}

/** Keeps peers from training together if their data sets differ, or if they share a shard while another is free. */
export class PeerConflicts {
  readonly #components: PeerConflictsComponents;
  readonly #init: PeerConflictsInit;
  /** Time at which each peer was first seen with this peer's shard. */
  readonly #seenMs = new Map<PeerName, number>();
  readonly #withOtherData = new Set<PeerName>();
  /** Digest of this peer's data set. Null until the data is loaded, and for data generated from the manifest. */
  dataDigest: string | null = null;

  constructor(components: PeerConflictsComponents, init: PeerConflictsInit) {
    this.#components = components;
    this.#init = init;
  }

  /**
   * Call before training, whenever the members change. Throws CONFIG_INVALID if this peer must not train, and returns
   * false until that is known.
   *
   * @param keepsShard Whether to skip the check of the shard, as for a peer whose checkpoint belongs to it.
   */
  mayStart(keepsShard: boolean): boolean {
    this.#requireSameData();
    return keepsShard || this.#holdsShard();
  }

  /**
   * Call for every status message. A peer with other data that has not started refuses itself. One that has started
   * out of this peer's sight is expelled.
   */
  onStatus(from: PeerName, ownState: PeerState): void {
    const { members, reporter, expel } = this.#components;
    const member = members.get(from);
    if (ownState !== 'training' || member === undefined || !this.#hasOtherData(member)) return;
    if (!this.#withOtherData.has(from)) reporter.warnOfFailure(otherDataError(member), `rejected peer ${from}`);
    this.#withOtherData.add(from);
    if (trains(member)) expel(from);
  }

  /** The data of a running swarm is the right one. Among peers that start together, nobody can tell which is. */
  #requireSameData(): void {
    if (this.dataDigest === null) return;
    const all = [...this.#components.members.all()];
    const differing = all.find((member) => this.#hasOtherData(member));
    if (differing === undefined) return;
    if (!all.some((member) => trains(member) && member.status?.dataDigest === this.dataDigest))
      throw otherDataError(differing);
  }

  #hasOtherData({ status }: Member): boolean {
    const theirs = status?.dataDigest ?? null;
    return theirs !== null && this.dataDigest !== null && theirs !== this.dataDigest;
  }

  /** Of two peers that start together, the one with the lower ID keeps the shard. */
  #holdsShard(): boolean {
    const { members, clock } = this.#components;
    const { self, planned, shard } = this.#init;
    if (!shard.isExclusive) return true;
    const live = members.live().filter((member) => !members.isOverdue(member));
    const precedes = (member: Member) => trains(member) || (member.status!.state !== 'finishing' && member.name < self);
    const rivals = live.filter((member) => member.status?.shard === shard.number && precedes(member));
    if (rivals.length === 0) return true;
    const free = freeShards(live, planned);
    if (free.length === 0) return true;
    for (const { name, status } of rivals) {
      const seenMs = this.#seenMs.getOrInsert(name, clock.nowMs());
      if (members.lastMessageMs(name)! < seenMs + CONFIRM_MS) continue;
      const without = `no peer is training on shard ${free.slice(0, MAX_LISTED_SHARDS).join(', ')}`;
      const problem = `is taken by the peer at ${status!.addresses[0] ?? name}, and ${without}`;
      const hint = 'give each peer a different --shard, or omit --shard to assign shards automatically';
      throw configError(`shard ${shard.number}`, problem, hint);
    }
    return false;
  }
}

function trains({ live, status }: Member): boolean {
  return live && status?.state === 'training';
}

function otherDataError(member: Member): MurmurError {
  const hint = 'pass the same files to every peer with --data, or omit --data to download them';
  return configError('data', `${describeMember(member)} has different data than this peer`, hint);
}
