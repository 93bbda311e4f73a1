import { type Clock, sleep } from '../../../src/support/clock.ts';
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

/** Returns how many of the updates that a member has announced this peer has yet to apply. */
export function missingUpdates({ exchange }: SwarmNode, { status }: Member): number {
  return status === null ? 0 : Math.max(0, status.published - exchange.inbox.taken.get(status.origin));
}

/**
 * Applies received updates until `hasArrived` holds for every live member. As in the final drain, the wait times out only
 * if no update moves. Throws the signal's reason.
 */
export async function awaitUpdates(
  { node, clock, rounds }: ArrivalComponents,
  hasArrived: (member: Member) => boolean,
  planned: number,
  signal: AbortSignal,
): Promise<void> {
  const { members, exchange } = node;
  for (let idleMs = 0; !signal.aborted && idleMs < drainTimeoutMs(planned) && !members.everyLive(hasArrived); ) {
    const { activity } = exchange;
    await sleep(clock, POLL_MS, signal);
    idleMs = exchange.activity === activity ? idleMs + POLL_MS : 0;
  }
  signal.throwIfAborted();
  await rounds.absorb();
}
