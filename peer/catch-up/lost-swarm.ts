import { MurmurError } from '../../src/support/errors.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { Member } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';
import { CATCH_UP_TIMEOUT_MS } from './catch-up.ts';

/** Whether a member has begun to train, and so holds the swarm's weights. */
const isRunning = ({ status }: Member) => status?.state === 'training' || status?.state === 'finishing';

/** Returns the members that have trained and are gone, if no live one has their weights. */
export function lostTrainers(members: Members): Member[] {
  if (members.live().some(isRunning)) return [];
  return [...members.all()].filter(({ live, status }) => !live && status !== null && status.published > 0);
}

export function lostSwarmError({ name, status }: Member): MurmurError {
  return new MurmurError({
    code: 'JOIN_FAILED',
    address: status!.addresses[0] ?? name,
    problem: 'the swarm has trained already, but its last peer in reach was lost before its weights arrived',
    hint: 'restart that peer from its state folder, or join another one',
  });
}

/**
 * If a new peer has lost the swarm before it got most of its updates, waits for a member to return. Returns whether it
 * waited. Throws JOIN_FAILED if none returns, because this peer would otherwise begin the training again.
 */
export async function awaitLostSwarm(
  { members, inbox, clock }: { readonly members: Members; readonly inbox: Inbox; readonly clock: Clock },
  signal: AbortSignal,
): Promise<boolean> {
  const published = () => lostTrainers(members).reduce((sum, { status }) => sum + status!.published, 0);
  const isStranded = () => !signal.aborted && 2 * inbox.arrived.total() < published();
  const mayReturn = () => [...members.all()].some(({ status }) => status?.state !== 'left');
  if (!isStranded()) return false;
  using timeout = new Timeout(clock, CATCH_UP_TIMEOUT_MS);
  while (isStranded() && mayReturn() && !timeout.hasElapsed)
    await firstNotified([members.changes, inbox.arrivals, timeout], signal);
  if (isStranded()) throw lostSwarmError(lostTrainers(members)[0]!);
  return true;
}
