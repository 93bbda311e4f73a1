import type { PeerName } from '../../src/sum/origin.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import { startupTimeoutMs } from './bootstrap.ts';
import type { Member } from './member.ts';
import type { Members } from './members.ts';

/**
 * How long a peer that joins a running swarm collects status messages before it picks a shard.
 */
const DISCOVERY_MS = 3_000;
/** This peer's data shard. It is configured, restored from a checkpoint, or negotiated before training starts. */
export class OwnShard {
  /** The shard index, or null if none is assigned yet. */
  known: number | null;

  /** Whether the user chose the shard, so that `PeerConflicts` refuses this peer if another has it. */
  readonly isExclusive: boolean;

  constructor(given: number | null, { isExclusive = true } = {}) {
    this.known = given;
    this.isExclusive = isExclusive && given !== null;
  }

  /** The shard index. Throws if none is assigned yet. */
  get number(): number {
    if (this.known === null) throw new Error('no shard has been assigned yet');
    return this.known;
  }
}

export interface ShardAgreementInit {
  readonly self: PeerName;
  /** Planned number of peers, which is also the number of shards. */
  readonly planned: number;
  readonly signal: AbortSignal;
}

/**
 * Picks a shard for a peer that was not given one. Once all planned peers are known, those without a shard take the
 * free shards in name order. Every peer computes the same assignment, even if some have already taken their shard.
 */
export async function agreeOnShard(
  { clock, members }: { clock: Clock; members: Members },
  { self, planned, signal }: ShardAgreementInit,
): Promise<number> {
  using deadline = new Timeout(clock, startupTimeoutMs(planned));
  using discovery = new Timeout(clock, DISCOVERY_MS);
  const areAllKnown = () => {
    const live = members.live();
    if (live.some(({ status }) => status === null)) return false;
    return live.length + 1 >= planned || (members.anyTrains() && discovery.hasElapsed);
  };
  while (!signal.aborted && !deadline.hasElapsed && !areAllKnown()) {
    await firstNotified([members.changes, deadline, discovery], signal);
  }
  const others = members.live().filter(({ status }) => status !== null && status.shard === null);
  const turn = [self, ...others.map(({ name }) => name)].sort().indexOf(self);
  const free = freeShards(members.live(), planned);
  // If there are more peers than planned, shards are reused.
  return free[turn] ?? turn % planned;
}

/** Returns the shard indices that none of `holders` has announced. */
export function freeShards(holders: readonly Member[], planned: number): number[] {
  const taken = holders.map(({ status }) => status?.shard);
  const shards = Array.from({ length: planned }, (_, shard) => shard);
  return shards.filter((shard) => !taken.includes(shard));
}
