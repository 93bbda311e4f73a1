import { quote } from 'shlex';
import { formatList } from '../../src/support/format.ts';
import type { LaunchStatus, PeerState } from '../launch/launch.ts';
import { describeLost, isFetched, type LaunchOnHosts } from './collect.ts';
import { describeFullDisk, type FollowedHost } from './followed-host.ts';

export function statusOfHosts(run: LaunchOnHosts): LaunchStatus {
  const { hosts, hasEnded } = run;
  const folder = quote(run.folder);
  const lost = hosts.filter((host) => !host.isOver && host.lost !== null);
  const interrupted = hosts.filter((host) => run.canRestart(host)).map(({ name }) => name);
  const unfetched = hosts.filter((host) => !isFetched(run, host));
  const abandoned = hasEnded ? unfetched.filter(({ ended }) => ended === null) : [];
  const notices = [
    ...hosts.filter(({ isDiskFull }) => isDiskFull).map(describeFullDisk),
    ...lost.map(describeLost),
    ...abandoned.map(({ name }) => `${name} may still hold the key; murmur stop ${folder} removes it`),
  ];
  if (interrupted.length > 0)
    notices.push(`no agent runs on ${formatList(interrupted)}; murmur attach ${folder} restarts it`);
  const peers = hosts.flatMap((host) =>
    host.shards.map((shard) => ({ shard, host: host.name, state: stateOf(run, host, shard) })),
  );
  return { peers, notices, isReachable: lost.length === 0, isFetched: unfetched.length === 0 };
}

function stateOf(run: LaunchOnHosts, host: FollowedHost, shard: number): PeerState {
  const { phase, wasInterrupted } = run.peers[shard]!;
  if (run.finishedShards.includes(shard)) return 'finished';
  if (!host.isOver && host.lost !== null) return 'unreachable';
  if (run.canRestart(host)) return 'interrupted';
  if (!host.isOver && phase !== 'exited') return phase;
  return run.wasStopped || wasInterrupted ? 'stopped' : 'failed';
}
