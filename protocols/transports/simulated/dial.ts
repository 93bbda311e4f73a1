import type { PeerName } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/support/clock.ts';

/**
 * A dial that nobody answered, for the called one crashed, fails after this much. The real network gives it 60 s, as there
 * thousands of handshakes may share a processor; here an answer takes no longer than the links do.
 */
export const DIAL_TIMEOUT_MS = 10_000;

/** What the knocks of one dial share. */
export interface Wait {
  /** Nobody waits for an answer any more. */
  isOver: boolean;
  /** Somebody has answered: who comes later is not wanted. */
  isWon: boolean;
}

/** Asks a peer for a connection, and answers null where there is none to be had. */
export type Knock<Remote> = (peer: PeerName, wait: Wait, answer: (remote: Remote | null) => void) => void;

/** Knocks at all peers at once and tells the first to answer; null where none does in time. */
export async function firstToAnswer<Remote>(
  peers: readonly PeerName[],
  knock: Knock<Remote>,
  { clock, signal }: { clock: Clock; signal: AbortSignal | undefined },
): Promise<Remote | null> {
  let giveUp = () => {};
  const wait: Wait = { isOver: false, isWon: false };
  const first = new Promise<Remote | null>((resolve) => {
    giveUp = () => resolve(null);
    if (signal?.aborted || peers.length === 0) return giveUp();
    let asked = peers.length;
    for (const peer of peers) {
      knock(peer, wait, (remote) => {
        asked--;
        if (remote !== null) wait.isWon = true;
        if (remote !== null || asked === 0) resolve(remote);
      });
    }
  });
  signal?.addEventListener('abort', giveUp, { once: true });
  const cancel = clock.after(DIAL_TIMEOUT_MS, giveUp);
  const remote = await first;
  wait.isOver = true;
  cancel();
  signal?.removeEventListener('abort', giveUp);
  return remote;
}
