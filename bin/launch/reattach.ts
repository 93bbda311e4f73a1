/** The commands for a run that has been launched. */

import { Command } from 'commander';
import { quote } from 'shlex';
import type { Launch } from '../../runner/launch/launch.ts';
import { latestLaunch } from '../../runner/launch/launch-record.ts';
import { formatLogged } from '../../runner/results/summary/logged-values.ts';
import { formatCount } from '../../src/support/format.ts';
import { exitStatus } from '../exit-status.ts';
import { columns, printNotice } from '../output.ts';
import { stopOnSignals } from '../stop-on-signals.ts';
import { openLaunch } from '../workloads/open-launch.ts';
import { concludeLaunch, recordedFailures } from './conclude.ts';
import { showing } from './showing.ts';

const SHOWN_SCORES = 3;

export const attachCommand = launchedCommand(
  'attach',
  'follow a launched run to its end, restart ssh hosts that have rebooted, and fetch its results',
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
    if (!run.hasEnded) await showing(run, json, () => run.stopAndWait());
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
    const status = run.status();
    const peers = status.peers.map((place) => {
      const peer = run.metrics.peers[place.shard]!;
      const { starts, report, progress } = peer;
      return { ...place, starts, samples: (report ?? progress)?.samples ?? 0, scores: run.workload.scoresOf(peer) };
    });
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
    const { hasEnded } = run;
    process.stdout.write(`${json ? JSON.stringify({ folder: run.folder, hasEnded, peers }) : table.join('\n')}\n`);
    const failures = new Set([...run.failures.map(({ message }) => message), ...recordedFailures(run)]);
    for (const line of [...failures, ...run.warnings, ...status.notices]) printNotice(line);
    if (hasEnded && status.isFetched) printNotice('the run has ended');
    else if (hasEnded) printNotice(`the run has ended; murmur fetch ${quote(run.folder)} gets its results`);
    return status.isReachable ? exitStatus.reached : exitStatus.failed;
  },
);

/** @param action Returns the exit status. */
function launchedCommand(
  name: string,
  description: string,
  action: (run: Launch, json: boolean) => Promise<number>,
): Command {
  return new Command(name)
    .description(description)
    .argument('[run]', "the run's folder (default: this folder, or the latest launch in runs)")
    .option('--json', 'print the result as JSON on standard output, and progress on standard error')
    .action(async (folder: string | undefined, { json = false }: { json?: boolean }) => {
      await using run = await openLaunch(folder ?? latestLaunch());
      process.exitCode = await action(run, json);
    });
}
