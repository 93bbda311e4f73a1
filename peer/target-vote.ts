import type { Clock } from '../src/support/clock.ts';
import { firstNotified, Notifier, Timeout } from '../src/support/notifier.ts';
import { PeriodicTasks } from '../src/support/periodic-tasks.ts';
import { lingerMs, retellMs } from './graceful-shutdown.ts';
import type { Members } from './membership/members.ts';

export interface VerdictInit {
  /** Peers of the run, this one included. */
  readonly planned: number;
  /** Whether the swarm ships what holds the target, as far as its peers have told; null while that is open. */
  readonly verdict: () => boolean | null;
  /** Tells everyone this peer's own judgement. */
  readonly announce: () => void;
  /** Asks to finish early. */
  readonly signal: AbortSignal;
}

/**
 * Waits until enough peers have judged what they would ship, for all go on together or none does.
 *
 * @returns what they found; null where too few told in time
 */
export async function hearVotes(
  { clock, members }: { readonly clock: Clock; readonly members: Members },
  { planned, verdict, announce, signal }: VerdictInit,
): Promise<boolean | null> {
  const patience = new Timeout(clock, lingerMs(planned));
  const again = new Notifier();
  const tasks = new PeriodicTasks(clock);
  tasks.every(retellMs(planned), () => {
    announce();
    // Who has fallen quiet is not waited for, and no word of it tells that.
    again.notify();
  });
  try {
    while (!signal.aborted && !patience.isOver) {
      const found = verdict();
      if (found !== null) return found;
      await firstNotified([members.changes, again, patience], signal);
    }
    return verdict();
  } finally {
    tasks.stop();
    patience.cancel();
  }
}
