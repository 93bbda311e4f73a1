import { firstNotified, Notifier, Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import { PeriodicTasks } from '../../src/system/periodic-tasks.ts';
import { drainTimeoutMs, reannounceMs } from '../engine/graceful-shutdown.ts';
import type { Members } from '../membership/members.ts';

export interface VoteInit {
  /** The planned number of peers, including this one. */
  readonly planned: number;
  /** Returns whether a majority of the final models meet the target, or null if the vote is still undecided. */
  readonly verdict: () => boolean | null;
  /** Broadcasts this peer's vote. */
  readonly announce: () => void;
  /** Aborts when the user requests an early stop. */
  readonly signal: AbortSignal;
}

/**
 * Waits for the peers to vote on whether their final models meet the target, so that either all of them stop or all of
 * them resume training.
 *
 * @returns The result, or null if too few peers voted before the timeout.
 */
export async function collectVotes(
  { clock, members }: { readonly clock: Clock; readonly members: Members },
  { planned, verdict, announce, signal }: VoteInit,
): Promise<boolean | null> {
  using timeout = new Timeout(clock, drainTimeoutMs(planned));
  const again = new Notifier();
  using tasks = new PeriodicTasks(clock);
  tasks.every(reannounceMs(planned), () => {
    announce();
    // Count again, because no message signals that a peer has gone quiet and should no longer be waited for.
    again.notify();
  });
  while (!signal.aborted && !timeout.hasElapsed) {
    const found = verdict();
    if (found !== null) return found;
    await firstNotified([members.changes, again, timeout], signal);
  }
  return verdict();
}
