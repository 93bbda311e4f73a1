import type { PeerName } from '../../../src/sum/origin.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import type { SwarmNode } from '../../engine/swarm-node.ts';
import type { Member } from '../../membership/member.ts';

/**
 * Throws CONFIG_INVALID if another live peer has this peer's shard. Of two peers that start together, the one with the
 * lower ID keeps it. A run with a single shard does not split its data, so further peers only get a warning.
 */
export function claimShard(node: SwarmNode, self: PeerName, planned: number): void {
  const { members, reporter } = node;
  const shard = node.shard.number;
  const holdsShard = ({ name, status }: Member) => {
    if (status?.shard !== shard) return false;
    if (status.state === 'finishing') return true;
    // A peer that lists its applied updates without finishing is leaving, as the sidecar of a killed loop does.
    if (status.applied !== null) return false;
    return status.state === 'training' || name < self;
  };
  const holder = members.live().find(holdsShard);
  if (holder === undefined) return;
  const problem = `is taken by the peer at ${holder.status!.addresses[0] ?? holder.name}`;
  const hint = `pass peers=${planned + 1} to add a peer to this run, or another name to start a different run`;
  if (planned > 1) throw new MurmurError({ code: 'CONFIG_INVALID', field: `shard ${shard}`, problem, hint });
  reporter.warn('SHARD_TAKEN', `the only shard of the run ${problem}; ${hint}`);
}
