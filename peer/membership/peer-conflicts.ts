import type { PeerName } from '../../src/sum/origin.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { Member } from './member.ts';
import type { Members } from './members.ts';
import { freeShards, type OwnShard } from './shard-assignment.ts';

/**
 * A shard conflict is reported only if the other peer is still sending this long after it was first seen with the
 * shard. Otherwise, it may be a crashed peer that this one replaces.
 */
const CONFIRM_MS = 2_000;
/** Shard conflicts arise from membership changes, so the scan stops this long after the last change. */
const SETTLED_MS = 60_000;

export interface PeerConflictsInit {
  /** Planned number of peers, which is also the number of shards. */
  readonly planned: number;
  readonly shard: OwnShard;
}

/**
 * Detects peers that train on the same shard as this peer while another shard is unassigned, and peers that have a
 * different data set. Each conflict is reported once.
 */
export class PeerConflicts {
  readonly #members: Members;
  readonly #reporter: EventReporter;
  readonly #init: PeerConflictsInit;
  /** Time at which each peer was first seen with this peer's shard. */
  readonly #seenMs = new Map<PeerName, number>();
  readonly #reported = new Set<PeerName>();
  readonly #withOtherData = new Set<PeerName>();
  /** Digest of this peer's data set. Null until the data is loaded, and for data generated from the manifest. */
  dataDigest: string | null = null;

  constructor(members: Members, reporter: EventReporter, init: PeerConflictsInit) {
    this.#members = members;
    this.#reporter = reporter;
    this.#init = init;
  }

  /** Compares a peer's data digest with this peer's. Call for every status message. */
  checkData(from: PeerName): void {
    const member = this.#members.get(from);
    const theirs = member?.status?.dataDigest ?? null;
    if (member === undefined || theirs === null || this.dataDigest === null || theirs === this.dataDigest) return;
    if (this.#withOtherData.has(from)) return;
    this.#withOtherData.add(from);
    this.#reporter.dataMismatch(member);
  }

  /** Reports peers that have the same shard as this peer. Call periodically. */
  checkShards(nowMs: number): void {
    const { planned, shard } = this.#init;
    const found: Member[] = [];
    if (shard.known === null || nowMs - this.#members.changedMs > SETTLED_MS) return;
    for (const member of this.#members.all()) {
      const { name, live, status } = member;
      if (!live || status?.shard !== shard.known || status.state === 'left') {
        this.#seenMs.delete(name);
        continue;
      }
      const seenMs = this.#seenMs.get(name) ?? nowMs;
      this.#seenMs.set(name, seenMs);
      if (!this.#reported.has(name) && this.#members.lastMessageMs(name)! >= seenMs + CONFIRM_MS) found.push(member);
    }
    if (found.length === 0) return;
    const taken = [...this.#members.all()].map(({ status }) => status?.shard);
    const free = freeShards([shard.known, ...taken], planned);
    if (free.length === 0) return;
    for (const conflicting of found) {
      this.#reported.add(conflicting.name);
      this.#reporter.shardConflict(conflicting, free);
    }
  }
}
