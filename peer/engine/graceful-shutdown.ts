import type { UpdateSource } from '../../protocols/updates/update-source.ts';
import { firstNotified, Notifier, Timeout } from '../../src/support/notifier.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';
import { PeriodicTasks } from '../../src/system/periodic-tasks.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { Member } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';

/**
 * The drain timeout is a base time plus a time per planned peer. A healthy swarm drains in well under a second, and a
 * broken one never does. With 64 peers evaluating on one machine, some still lacked updates after 20 s.
 */
const DRAIN_TIMEOUT_MS = 15_000;
const DRAIN_TIMEOUT_MS_PER_PEER = 500;

export function drainTimeoutMs(plannedPeers: number): number {
  return DRAIN_TIMEOUT_MS + DRAIN_TIMEOUT_MS_PER_PEER * plannedPeers;
}

/** The drain timeout of a peer that leaves alone. Slurm and Kubernetes kill a process 30 s after signaling it. */
const DRAIN_TIMEOUT_ALONE_MS = 10_000;

/**
 * A draining peer repeats its status message at this interval, because gossip can lose messages. The interval grows
 * with the swarm, since every peer receives every status message.
 */
const REANNOUNCE_MS = 2_000;
const REANNOUNCE_MS_PER_PEER = 20;

export function reannounceMs(plannedPeers: number): number {
  return REANNOUNCE_MS + REANNOUNCE_MS_PER_PEER * plannedPeers;
}

/**
 * A peer that is stopped early waits this long in case others are being stopped too. Peers that are stopped together
 * then finish with the same updates.
 */
export const STOP_GRACE_MS = 1_000;

export interface GracefulShutdownComponents {
  readonly clock: Clock;
  readonly members: Members;
  readonly inbox: Inbox;
  readonly source: UpdateSource;
}

export interface GracefulShutdownInit {
  /** The planned number of peers, including this one. */
  readonly planned: number;
  /** Returns the number of updates that this peer has published under its current origin. */
  readonly published: () => number;
  /** Whether this peer is leaving while the others keep training. */
  readonly alone: boolean;
  /** Whether it has waited for them already, so that `STOP_GRACE_MS` would only exceed the user's timeout. */
  readonly hasWaited?: boolean;
  /** Whether other peers relay this peer's updates, so that delivering them to its subscribers is enough. */
  readonly relayed: boolean;
  /** Whether a peer that has drained may return to training, because the final model misses the target. */
  readonly mayResume?: boolean;
  /** Returns whether to wait for a live peer. By default, all are awaited. */
  readonly awaits?: (member: Member) => boolean;
  /** Returns whether any received update has not been applied yet. */
  readonly waiting: () => boolean;
  /** Applies the received updates. */
  readonly absorb: () => Promise<void>;
  /** Broadcasts a status message that lists the applied updates. */
  readonly announce: () => void;
}

/**
 * Drains updates before a peer leaves: waits until this peer and every live peer have the same updates. A peer that is
 * also finishing confirms this with the digest of its version vector. A peer that keeps training confirms it with
 * acknowledgments.
 *
 * @returns False if the wait timed out.
 */
export async function shutDownGracefully(
  components: GracefulShutdownComponents,
  init: GracefulShutdownInit,
): Promise<boolean> {
  const { clock, members, inbox, source } = components;
  const { awaits = () => true } = init;
  const mostMs = drainTimeoutMs(init.planned);
  using timeout = new Timeout(clock, init.alone ? Math.min(DRAIN_TIMEOUT_ALONE_MS, mostMs) : mostMs);
  /**
   * The version vector digests that this peer has announced during the drain. A peer that matched one of them and then
   * resumed training needs no further wait.
   */
  const announced = new Set<string>();
  const firstOrigins = new Set(members.live().map(({ status }) => status?.origin));
  /** The first status of a new origin can overtake the last one of the old origin, which had the matching digest. */
  const hasResumed = ({ status, past: [last] }: Member) =>
    (status?.state === 'ready' || status?.state === 'training') &&
    Boolean(last?.applied) &&
    firstOrigins.has(last!.origin) &&
    inbox.taken.get(last!.origin) >= last!.published;
  const covered = (member: Member) => {
    const { name, status, past } = member;
    if (init.published() === 0 && inbox.arrived.isEmpty() && (init.alone || !status?.published)) return true;
    const applied = status?.applied;
    const before = applied ? undefined : past[0]?.applied?.digest;
    if (before !== undefined && announced.has(before)) return true;
    if (init.mayResume && hasResumed(member)) return true;
    // Compare the update counts first, because that is cheaper than computing a digest.
    if (applied?.updates === inbox.taken.total() && applied.digest === inbox.taken.digest()) return true;
    // A peer that has stopped needs the rest of the updates, even if its messages are queued behind its own.
    if (applied) return false;
    // Do not wait for a quiet trainer. It may be dead, and in a large swarm the failure detector can take a minute.
    if (!init.alone) return members.isOverdue(member);
    if (!init.relayed || source.serves(name)) return source.hasAcknowledged(name, init.published());
    return members.live().some((other) => source.hasAcknowledged(other.name, init.published()));
  };
  /**
   * Whether this peer has all updates of the live peers. Announcing earlier is useless, and in a large swarm it would
   * send a status message after every update.
   */
  const hasAll = forAllLive(members, (member) => {
    const { status } = member;
    return !awaits(member) || status === null || inbox.taken.get(status.origin) >= status.published;
  });
  const areCovered = forAllLive(members, (member) => !awaits(member) || covered(member));
  let isAnnounced = false;
  using tasks = new PeriodicTasks(clock);
  const again = new Notifier();
  tasks.every(reannounceMs(init.planned), () => {
    isAnnounced = false;
    again.notify();
  });
  init.announce();
  if (init.alone && !init.hasWaited && members.live().length > 0) await sleep(clock, STOP_GRACE_MS);
  while (!timeout.hasElapsed) {
    if (init.waiting()) {
      await init.absorb();
      isAnnounced = false;
      continue;
    }
    if (!isAnnounced && hasAll()) {
      init.announce();
      announced.add(inbox.taken.digest());
      isAnnounced = true;
    }
    if (areCovered()) return true;
    await firstNotified([inbox.arrivals, members.changes, source.progress, again, timeout]);
  }
  return false;
}

/**
 * Returns a function that checks whether `test` holds for all live peers. It first retries the peer that failed last
 * time, to avoid scanning all peers after every status message.
 */
function forAllLive(members: Members, test: (member: Member) => boolean): () => boolean {
  let failed: Member | undefined;
  return () => {
    if (failed?.live && !test(failed)) return false;
    failed = members.live().find((member) => !test(member));
    return failed === undefined;
  };
}
