import type { Network } from '../../protocols/network.ts';
import type { OriginKey } from '../../src/sum/origin.ts';
import { formatQuantity } from '../../src/support/format.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import { SILENT_AFTER_MS } from './failure-detector.ts';
import { contributes, type Member } from './member.ts';
import type { Members } from './members.ts';

/** A connection that merely dropped is usually back within this time, and is not worth a warning. */
const REDIAL_GRACE_MS = 1_500;
/** A peer that is cut off when it finishes waits this long for the others to return. */
const REUNION_TIMEOUT_MS = 90_000;
/** Once it has a majority again, it waits this long for the rest. */
const STRAGGLER_TIMEOUT_MS = 10_000;

/** See the same fields of `PeerReport`. */
export interface Completeness {
  readonly complete: boolean;
  readonly cutOff: boolean;
}

export interface SplitWatchComponents {
  readonly network: Pick<Network, 'hasExited'>;
  readonly clock: Clock;
  readonly members: Members;
  readonly reporter: EventReporter;
  /** Returns whether this peer lacks any of an origin's first `sequence` updates. */
  readonly lacks: (origin: OriginKey, sequence: number) => boolean;
}

/**
 * Detects network partitions. A peer is *cut off* if the peers that it can reach are not a strict majority of those
 * that may still be training. At most one side of a partition has that majority, and only it may claim a result.
 */
export class SplitWatch {
  readonly #components: SplitWatchComponents;
  /** The time of the first check that found this peer cut off, or null if the last one did not. */
  #cutOffSinceMs: number | null = null;
  #hasWarned = false;
  /** The members that have exited while this peer was in touch with them. Any other may have finished without it. */
  readonly #seenExits = new Set<Member>();

  constructor(components: SplitWatchComponents) {
    this.#components = components;
  }

  /** Returns the peers that were lost before their last update arrived. */
  unreachable(): Member[] {
    return this.#components.members.areAllLive() ? [] : this.#lost().filter((member) => this.#hasMore(member));
  }

  get isCutOff(): boolean {
    const unreachable = this.unreachable();
    if (unreachable.length === 0) return false;
    // A peer that has finished since the partition began was on this side of it.
    const splitMs = Math.max(...unreachable.map(({ failureDetector }) => failureDetector.lastMs));
    const onThisSide = [...this.#components.members.all()].filter(
      ({ live, status, failureDetector }) => live || (status?.applied && failureDetector.lastMs > splitMs),
    );
    return onThisSide.length + 1 <= unreachable.length;
  }

  /**
   * Returns the number of peers among which a step is averaged. While this peer is cut off, the others still count,
   * because their updates will be added to its own when they return.
   */
  contributing(): number {
    return this.#components.members.contributing() + (this.#cutOffSinceMs === null ? 0 : this.unreachable().length);
  }

  /** Warns if this peer has been cut off or reconnected since the last call. Call periodically. */
  check(): void {
    const { clock, reporter } = this.#components;
    const nowMs = clock.nowMs();
    this.#recordExits();
    this.#cutOffSinceMs = this.isCutOff ? (this.#cutOffSinceMs ?? nowMs) : null;
    const warns = this.#cutOffSinceMs !== null && nowMs - this.#cutOffSinceMs >= REDIAL_GRACE_MS;
    if (warns === this.#hasWarned) return;
    this.#hasWarned = warns;
    if (warns) {
      const problem = `cut off from the swarm: cannot reach ${this.#countText()}`;
      reporter.warn('CUT_OFF', `${problem}; training continues, but the models differ until the connection returns`);
    } else {
      reporter.warn('RECONNECTED', 'no longer cut off from the swarm');
    }
  }

  /**
   * If this peer is cut off, waits for the others to return, so that they can still end with the same model. Returns
   * whether it waited and they returned.
   */
  async awaitReunion(signal: AbortSignal): Promise<boolean> {
    if (!this.isCutOff || signal.aborted) return false;
    const wait = `waiting up to ${REUNION_TIMEOUT_MS / 1000} s for ${this.#countText()} to return before finishing`;
    this.#components.reporter.warn('PEER_LATE', wait);
    await this.#waitWhile(() => this.isCutOff, REUNION_TIMEOUT_MS, signal);
    await this.#waitWhile(() => !this.isCutOff && this.unreachable().length > 0, STRAGGLER_TIMEOUT_MS, signal);
    return !this.isCutOff;
  }

  /**
   * Waits for the needed peers whose connection has just been lost, for as long as a connected peer may be silent.
   * Returns whether one has returned.
   */
  async awaitRecentlyLost(isNeeded: (member: Member) => boolean, signal: AbortSignal): Promise<boolean> {
    const { clock, members } = this.#components;
    const needed = this.#lost().filter(isNeeded);
    const lastMs = Math.max(...needed.map(({ name }) => members.lastMessageMs(name)!));
    const leftMs = lastMs + SILENT_AFTER_MS - clock.nowMs();
    const hasReturned = () => needed.some(({ live }) => live);
    const mayReturn = () => this.#lost().some((member) => needed.includes(member));
    if (leftMs > 0) await this.#waitWhile(() => !hasReturned() && mayReturn(), leftMs, signal);
    return hasReturned();
  }

  /** Warns if the final model lacks the updates of unreachable peers, and returns the fields of the final report. */
  conclude(): Completeness {
    const { members, reporter } = this.#components;
    // The drain does not wait for an overdue peer, although it may only be congested.
    const isMissing = (member: Member) => !member.live || members.isOverdue(member);
    const missed = this.#lost(isMissing).filter((member) => this.#hasMore(member)).length;
    const result = { complete: missed === 0, cutOff: this.isCutOff };
    if (result.complete) return result;
    const problem = `the final model lacks the later updates of ${formatQuantity(missed, 'peer')} that could not be reached`;
    reporter.warn('INCOMPLETE', result.cutOff ? `${problem}, so it is not a shared result` : problem);
    return result;
  }

  /** Returns the peers that are gone, and of which this one has seen neither a farewell nor a crash. */
  unaccountedFor(): Member[] {
    this.#recordExits();
    return this.#missing().filter((member) => !this.#seenExits.has(member));
  }

  #recordExits(): void {
    const { network, members } = this.#components;
    for (const member of members.all()) {
      if (members.isOutOfTouch(member)) continue;
      if (network.hasExited(member.name)) this.#seenExits.add(member);
      else if (member.live) this.#seenExits.delete(member);
    }
  }

  /** Returns the missing peers that have not exited. */
  #lost(isMissing?: (member: Member) => boolean): Member[] {
    return this.#missing(isMissing).filter(({ name }) => !this.#components.network.hasExited(name));
  }

  /** Returns the contributing peers that are missing, and have not been replaced on their shard. */
  #missing(isMissing = ({ live }: Member) => !live): Member[] {
    const { members } = this.#components;
    const all = [...members.all()];
    const shards = new Set(all.flatMap((member) => (isMissing(member) ? [] : [member.status?.shard])));
    // A replacement may finish and exit a moment before this peer does.
    const finished = all.filter((member) => isMissing(member) && member.status?.loop?.final && member.status.applied);
    const isReplaced = ({ status, failureDetector: { lastMs } }: Member) =>
      shards.has(status?.shard) ||
      finished.some((other) => other.status?.shard === status?.shard && other.failureDetector.lastMs > lastMs);
    return all.filter(isMissing).filter((member) => contributes(member.status) && !isReplaced(member));
  }

  /** Whether a contributing peer may still publish, or has published updates that have not arrived. */
  #hasMore({ status }: Member): boolean {
    return status!.applied === null || this.#components.lacks(status!.origin, status!.published);
  }

  async #waitWhile(condition: () => boolean, timeoutMs: number, signal: AbortSignal): Promise<void> {
    const { clock, members } = this.#components;
    using timeout = new Timeout(clock, timeoutMs);
    while (!signal.aborted && !timeout.hasElapsed && condition())
      await firstNotified([members.changes, timeout], signal);
  }

  #countText(): string {
    return formatQuantity(this.unreachable().length, 'peer');
  }
}
