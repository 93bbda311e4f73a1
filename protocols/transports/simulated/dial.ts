import type { PeerName } from '../../../src/sum/origin.ts';
import type { Clock } from '../../../src/system/clock.ts';

/**
 * Timeout for an unanswered dial. The libp2p transport allows 60 s because handshakes compete for CPU, but a simulated
 * answer is delayed only by the links.
 */
export const DIAL_TIMEOUT_MS = 10_000;

/** State shared by the connection attempts of one dial. */
export interface DialState {
  /** True once the dial has finished or timed out. */
  isOver: boolean;
  /** True once a peer has answered. Later answers are rejected. */
  isWon: boolean;
}

/** Attempts to connect to a peer, and calls `answer` with the peer, or with null on failure. */
export type ConnectAttempt<Remote> = (
  peer: PeerName,
  state: DialState,
  answer: (remote: Remote | null) => void,
) => void;

/** Dials all peers concurrently. Returns the first to answer, or null if none answers in time. */
export async function firstToAnswer<Remote>(
  peers: readonly PeerName[],
  attempt: ConnectAttempt<Remote>,
  { clock, signal }: { clock: Clock; signal: AbortSignal | undefined },
): Promise<Remote | null> {
  let fail = () => {};
  const state: DialState = { isOver: false, isWon: false };
  const first = new Promise<Remote | null>((resolve) => {
    fail = () => resolve(null);
    if (signal?.aborted || peers.length === 0) return fail();
    let outstanding = peers.length;
    for (const peer of peers) {
      attempt(peer, state, (remote) => {
        outstanding--;
        if (remote !== null) state.isWon = true;
        if (remote !== null || outstanding === 0) resolve(remote);
      });
    }
  });
  signal?.addEventListener('abort', fail, { once: true });
  const cancel = clock.after(DIAL_TIMEOUT_MS, fail);
  const remote = await first;
  state.isOver = true;
  cancel();
  signal?.removeEventListener('abort', fail);
  return remote;
}
