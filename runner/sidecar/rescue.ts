import { MurmurError } from '../../src/support/errors.ts';
import { Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Session } from './session.ts';

/** The failed task may still hold the replica's lock. This is long enough for a checkpoint of the largest model. */
const RESCUE_TIMEOUT_MS = 120_000;

/** Tries to write a checkpoint after an unexpected error. Returns an error that says what is saved, and how to go on. */
export async function rescueFrom(error: unknown, session: Session | null, clock: Clock): Promise<MurmurError> {
  const timeout = new Timeout(clock, RESCUE_TIMEOUT_MS);
  // A second error only means that nothing was saved, which the message says.
  const folder = await Promise.race([session?.rescue().catch(() => null), timeout.wait()]);
  timeout.cancel();
  const recovery = folder
    ? `a checkpoint is in ${folder}, so start the script again to resume`
    : 'no checkpoint was written, so save the model of the script, or join again to continue with the other peers';
  const cause = error instanceof RangeError ? 'the machine may be out of memory' : 'please report this as a bug';
  const problem = error instanceof Error ? (error.stack ?? error.message) : String(error);
  return new MurmurError({ code: 'PEER_FAILED', peer: 'process', problem, hint: `${recovery}; ${cause}` });
}
