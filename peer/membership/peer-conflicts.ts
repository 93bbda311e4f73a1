import type { PeerName } from '../../src/sum/origin.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { Member } from './member.ts';
import type { Members } from './members.ts';
import { freeShards, type OwnShard } from './shard-assignment.ts';

/** Two peers with one shard are told of once the other has spoken so long after it was first seen: it may have died before. */
const RIVAL_MS = 2_000;
/** Rivals come with a change of who is there, and have spoken by then: in a large swarm nobody goes through all every second. */
const SETTLED_MS = 60_000;

export interface PeerConflictsInit {
  /** Planned peers, and so the shards there are. */
  readonly planned: number;
  readonly shard: OwnShard;
}

/**
 * Finds peers of the run whose data do not go with this one's: they learn from the same shard while another one is nobody's, or
 * hold other files. Each is told of once.
 */
export class PeerConflicts {
  readonly #members: Members;
  readonly #reporter: EventReporter;
  readonly #init: PeerConflictsInit;
  /** When each peer with this one's shard was first seen. */
  readonly #seenMs = new Map<PeerName, number>();
  readonly #rivals = new Set<PeerName>();
  readonly #withOtherData = new Set<PeerName>();
  /** Of this peer's data; null before they are read, and where they follow from the manifest. */
  dataDigest: string | null = null;

  constructor(members: Members, reporter: EventReporter, init: PeerConflictsInit) {
    this.#members = members;
    this.#reporter = reporter;
    this.#init = init;
  }

  /** Looks at a peer's data. Call with every status that came. */
  heard(from: PeerName): void {
    const member = this.#members.get(from);
    const theirs = member?.status?.dataDigest ?? null;
    if (member === undefined || theirs === null || this.dataDigest === null || theirs === this.dataDigest) return;
    if (this.#withOtherData.has(from)) return;
    this.#withOtherData.add(from);
    this.#reporter.otherData(member);
  }

  /** Looks at all peers' shards. Call at intervals. */
  findRivals(nowMs: number): void {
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
      if (!this.#rivals.has(name) && this.#members.heardMs(name)! >= seenMs + RIVAL_MS) found.push(member);
    }
    if (found.length === 0) return;
    const taken = [...this.#members.all()].map(({ status }) => status?.shard);
    const free = freeShards([shard.known, ...taken], planned);
    if (free.length === 0) return;
    for (const rival of found) {
      this.#rivals.add(rival.name);
      this.#reporter.rival(rival, free);
    }
  }
}
