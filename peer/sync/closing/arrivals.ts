import { type Clock, sleep } from '../../../src/system/clock.ts';
import { drainTimeoutMs } from '../../engine/graceful-shutdown.ts';
import type { RoundDriver } from '../../engine/round-driver.ts';
import type { SwarmNode } from '../../engine/swarm-node.ts';
import type { Member } from '../../membership/member.ts';

const POLL_MS = 100;

export interface ArrivalComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly rounds: RoundDriver;
}

/** Returns the number of a member's updates that this peer has not applied yet, according to the member's status. */
export function missingUpdates({ exchange }: SwarmNode, { status }: Member): number {
  return status === null ? 0 : Math.max(0, status.published - exchange.inbox.taken.get(status.origin));
}

/**
 * Waits until at most `maxMissing` updates of each live member are missing, and then applies the received updates. The
 * wait also ends if no updates have been transferred for `drainTimeoutMs`, as at shutdown. Throws the signal's reason if
 * it is aborted.
 *
 * @param planned The planned number of peers. The timeout grows with it.
 */
export async function awaitUpdates(
  { node, clock, rounds }: ArrivalComponents,
  planned: number,
  signal: AbortSignal,
  maxMissing = 0,
): Promise<void> {
  const { members, exchange } = node;
  const hasArrived = (member: Member) => missingUpdates(node, member) <= maxMissing;
  for (let idleMs = 0; !signal.aborted && idleMs < drainTimeoutMs(planned) && !members.everyLive(hasArrived);) {
    const { activity } = exchange;
    await sleep(clock, POLL_MS, signal);
    idleMs = exchange.activity === activity ? idleMs + POLL_MS : 0;
  }
  signal.throwIfAborted();
  await rounds.absorb();
}
