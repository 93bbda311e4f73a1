/** The commands for a run that has been launched. */

import { Command } from 'commander';
import { quote } from 'shlex';
import type { PeerMetrics } from '../../runner/events/run-metrics.ts';
import { latestLaunch } from '../../runner/launch/launch-record.ts';
import { formatLogged } from '../../runner/results/summary/logged-values.ts';
import { describeLost, isFetched } from '../../runner/ssh/collect.ts';
import { describeFullDisk, type FollowedHost } from '../../runner/ssh/followed-host.ts';
import type { LaunchedRun } from '../../runner/ssh/ssh-launch.ts';
import { formatCount, formatList } from '../../src/support/format.ts';
import { exitStatus } from '../exit-status.ts';
import { columns, printNotice } from '../output.ts';
import { stopOnSignals } from '../stop-on-signals.ts';
import { openLaunch } from '../workloads/open-launch.ts';
import { concludeLaunch, recordedFailures } from './conclude.ts';
import { showing } from './showing.ts';

const SHOWN_SCORES = 3;

export const attachCommand = launchedCommand(
  'attach',
  'follow a launched run to its end, restart hosts that have rebooted, and fetch its results',
  async (run, json) => {
    const { signal, release } = stopOnSignals();
    await showing(run, json, () => run.follow(signal)).finally(release);
    if (!signal.aborted) return (await concludeLaunch(run, json)).status;
    printNotice(`detached; to stop the run, use murmur stop ${quote(run.folder)}`);
    return exitStatus.failed;
  },
);

export const stopCommand = launchedCommand(
  'stop',
  'stop a launched run in order, and print the command that resumes it',
  async (run, json) => {
    await run.refresh();
    if (run.hosts.some((host) => !host.isOver || run.canRestart(host)))
      await showing(run, json, () => run.stopAndWait());
    return (await concludeLaunch(run, json)).isComplete ? exitStatus.reached : exitStatus.failed;
  },
);

export const fetchCommand = launchedCommand(
  'fetch',
  "fetch a launched run's models and write its report, without waiting for its end",
  async (run, json) => {
    await run.refresh();
    return (await concludeLaunch(run, json)).status;
  },
);

export const statusCommand = launchedCommand(
  'status',
  "print the state of a launched run's peers",
  async (run, json) => {
    await run.refresh();
    const peers = run.hosts.flatMap((host) =>
      host.shards.map((shard) => peerStatus(run, host, run.metrics.peers[shard]!)),
    );
    const rows = peers.map(({ shard, host, state, starts, samples, scores }) => {
      const shown = Object.entries(scores)
        .slice(0, SHOWN_SCORES)
        .map(([name, score]) => `${name} ${formatLogged(score)}`);
      return [`${shard}`, host, state, `${starts}`, formatCount(samples), shown.join(', ')];
    });
    const table = columns(
      [['peer', 'host', 'state', 'starts', run.workload.unit, 'scores'], ...rows],
      ['host', 'state', 'scores'],
    );
    const hasEnded = run.hosts.every((host) => host.isOver && !run.canRestart(host));
    process.stdout.write(`${json ? JSON.stringify({ folder: run.folder, hasEnded, peers }) : table.join('\n')}\n`);
    const lost = run.hosts.filter((host) => !host.isOver && host.lost !== null);
    const interrupted = run.hosts.filter((host) => run.canRestart(host)).map(({ name }) => name);
    const unfetched = run.hosts.filter((host) => !isFetched(run, host));
    const abandoned = hasEnded ? unfetched.filter(({ ended }) => ended === null) : [];
    const notices = [
      ...new Set([...run.failures.map(({ message }) => message), ...recordedFailures(run)]),
      ...run.warnings,
      ...run.hosts.filter(({ isDiskFull }) => isDiskFull).map(describeFullDisk),
      ...lost.map(describeLost),
      ...abandoned.map(({ name }) => `${name} may still hold the key; murmur stop ${quote(run.folder)} removes it`),
    ];
    for (const line of notices) printNotice(line);
    if (interrupted.length > 0)
      printNotice(`no agent runs on ${formatList(interrupted)}; murmur attach ${quote(run.folder)} restarts it`);
    else if (hasEnded && unfetched.length === 0) printNotice('the run has ended');
    else if (hasEnded) printNotice(`the run has ended; murmur fetch ${quote(run.folder)} gets its results`);
    return lost.length === 0 ? exitStatus.reached : exitStatus.failed;
  },
);

/** @param action Returns the exit status. */
function launchedCommand(
  name: string,
  description: string,
  action: (run: LaunchedRun, json: boolean) => Promise<number>,
): Command {
  return new Command(name)
    .description(description)
    .argument('[run]', "the run's folder (default: this folder, or the latest launch in runs)")
    .option('--json', 'print the result as JSON on standard output, and progress on standard error')
    .action(async (folder: string | undefined, { json = false }: { json?: boolean }) => {
      process.exitCode = await action(await openLaunch(folder ?? latestLaunch()), json);
    });
}

interface PeerStatus {
  readonly shard: number;
  readonly host: string;
  readonly state:
    | 'starting'
    | 'training'
    | 'finishing'
    | 'finished'
    | 'stopped'
    | 'interrupted'
    | 'failed'
    | 'unreachable';
  readonly starts: number;
  readonly samples: number;
  readonly scores: Readonly<Record<string, number | null>>;
}

function peerStatus(run: LaunchedRun, host: FollowedHost, peer: PeerMetrics): PeerStatus {
  const { index: shard, starts, report, progress } = peer;
  return {
    shard,
    host: host.name,
    state: stateOf(run, host, peer),
    starts,
    samples: (report ?? progress)?.samples ?? 0,
    scores: run.workload.scoresOf(peer),
  };
}

function stateOf(run: LaunchedRun, host: FollowedHost, peer: PeerMetrics): PeerStatus['state'] {
  const { phase, wasInterrupted } = run.peers[peer.index]!;
  if (run.finishedShards.includes(peer.index)) return 'finished';
  if (!host.isOver && host.lost !== null) return 'unreachable';
  if (run.canRestart(host)) return 'interrupted';
  if (!host.isOver && phase !== 'exited') return phase;
  return run.wasStopped || wasInterrupted ? 'stopped' : 'failed';
}
