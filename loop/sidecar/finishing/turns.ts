import type { Member } from '../../../peer/membership/member.ts';
import { type ArrivalComponents, awaitUpdates } from '../../../peer/sync/closing/arrivals.ts';

/** Why a peer takes a turn, as its `FinalStatus` announces it. */
export type TurnReason = 'averages' | 'isLate';

/**
 * Waits until the updates of all peers that precede this one have arrived, and returns the number of those peers. Peers
 * with the same reason go in the order of their shards, after all others. Call it once every live peer is finishing or hangs.
 */
export async function awaitTurn(
  components: ArrivalComponents,
  reason: TurnReason,
  planned: number,
  signal: AbortSignal,
): Promise<number> {
  const { members, shard, metrics } = components.node;
  const precedes = ({ name, status }: Member) => {
    if (status?.state !== 'finishing') return false;
    // Loaded weights replace what was trained, so their turns come last.
    if (reason === 'isLate' && status.loop?.final?.averages) return false;
    const order = (status.shard ?? 0) - shard.number;
    return !status.loop?.final?.[reason] || order < 0 || (order === 0 && name < metrics.network.self);
  };
  const hasPublished = (member: Member) => !precedes(member) || Boolean(member.status?.applied);
  while (!signal.aborted && !members.everyLive(hasPublished)) await members.changes.wait(signal);
  await awaitUpdates(components, planned, signal);
  return members.live().filter(precedes).length;
}
