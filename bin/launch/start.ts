import { Command } from 'commander';
import { quote } from 'shlex';
import { launchedScript } from '../../loop/run/launched-script.ts';
import { REMIND_AFTER_MS } from '../../loop/script/script-run.ts';
import { resolveScriptScenario, type ScriptScenarioDefinition } from '../../loop/script/script-scenario.ts';
import { given } from '../../loop/simulator/simulation-options.ts';
import { packArchive } from '../../runner/launch/host/archive.ts';
import { readLaunchRecord } from '../../runner/launch/launch-record.ts';
import type { LaunchedWorkload } from '../../runner/launch/launched-workload.ts';
import { type WorkingCopy, workingCopyOf } from '../../runner/launch/uploads.ts';
import { Launcher, type LaunchInit } from '../../runner/ssh/launcher.ts';
import type { LaunchedRun } from '../../runner/ssh/ssh-launch.ts';
import { formatBytes, formatQuantity } from '../../src/support/format.ts';
import { waitUntil } from '../../src/support/notifier.ts';
import { exitStatus } from '../exit-status.ts';
import { printNotice } from '../output.ts';
import { stopOnSignals } from '../stop-on-signals.ts';
import { openLaunch, openWorkload } from '../workloads/open-launch.ts';
import { concludeLaunch } from './conclude.ts';
import {
  type HostFlags,
  readHostFlags,
  refuseLineBreaks,
  repeatableArguments,
  takesHosts,
  variablesOf,
} from './flags.ts';
import { showing } from './showing.ts';

const EXAMPLES = `
Examples:
  murmur launch --hosts hosts --copy -- python train.py`;

/** The command of the Python package. */
export const launchScriptCommand = takesHosts(
  new Command('launch')
    .description('start your training script on other machines over ssh, and report on the run')
    .usage('--hosts <file> [options] -- <command...>')
    .argument('<command...>', 'the program and its arguments, such as python train.py; no shell is used'),
)
  .addHelpText('after', EXAMPLES)
  .action(async (command: string[], flags: HostFlags) => {
    process.exitCode = await launchScript({ command }, flags);
  });

/** Returns the exit status. */
export async function launchScript(definition: ScriptScenarioDefinition, flags: HostFlags): Promise<number> {
  const { target, workdir } = flags;
  refuseLineBreaks({ '--workdir': workdir });
  const earlier = flags.resume === undefined ? undefined : await readLaunchRecord(flags.resume);
  const earlierPeers = earlier?.hosts.flatMap(({ shards }) => shards).length;
  const cluster = await readHostFlags(flags, flags.peers ?? definition.peers ?? earlierPeers);
  const scenario = resolveScriptScenario({ ...definition, ...given({ target }), peers: cluster.hosts.length });
  return launch(launchedScript(scenario, workdir ?? null), { ...cluster, copied: copiedFiles(flags) }, flags);
}

/** Returns the exit status. */
export async function launch(
  workload: LaunchedWorkload,
  { copied, ...cluster }: Pick<LaunchInit, 'hosts' | 'key'> & { readonly copied: WorkingCopy | null },
  flags: HostFlags,
): Promise<number> {
  const { ssh, maxRestarts, out, json = false } = flags;
  const resumed = flags.resume === undefined ? null : await openLaunch(flags.resume);
  let run: LaunchedRun | undefined;
  const launcher = new Launcher((line) => (run?.notify ?? printNotice)(line), {
    ...cluster,
    workload,
    openWorkload,
    ssh,
    maxRestarts,
    out,
    resumed,
    relays: flags.relay ?? [],
    timeoutSeconds: flags.timeout,
    port: flags.port ?? null,
    state: flags.state ?? resumed?.record.state ?? null,
    variables: variablesOf(flags.env ?? []),
    copy: copied && archiveOf(copied),
    allowsDifferentCode: flags.allowDifferentCode ?? false,
    args: repeatableArguments(process.argv.slice(2)),
  });
  using stop = stopOnSignals({ outlivesTerminal: true });
  if (resumed !== null) resumed.notify = printNotice;
  const goesOn = resumed !== null && (await launcher.replaceLostHosts(resumed));
  run = goesOn ? resumed : await launcher.prepare();
  const folder = quote(run.folder);
  if (run.failures.length === 0)
    printNotice(`${goesOn ? 'following' : 'launching'} ${folder}; it outlives this terminal, and Ctrl-C stops it`);
  const options = { starts: !goesOn, detaches: flags.detach ?? false };
  if (!(await showing(run, json, (shown) => startAndFollow(launcher, shown, options, stop.signal))))
    return (await concludeLaunch(run, json)).status;
  printNotice(`training has begun; follow it with murmur attach ${folder}, or use status, stop or fetch`);
  process.stdout.write(`${json ? JSON.stringify({ folder: run.folder }) : run.folder}\n`);
  return exitStatus.reached;
}

/** Returns whether it has detached from a run that goes on. */
async function startAndFollow(
  launcher: Launcher,
  run: LaunchedRun,
  { starts, detaches }: { readonly starts: boolean; readonly detaches: boolean },
  interrupt: AbortSignal,
): Promise<boolean> {
  const stop = () => {
    run.notify('stopping the peers; after a second interrupt, murmur fetch gets their results');
    run.stop();
  };
  if (interrupt.aborted) stop();
  interrupt.addEventListener('abort', stop);
  const { peers } = run.metrics;
  const { startHint } = run.workload.launch;
  const reminder = setTimeout(() => {
    const slow = peers.filter((peer) => peer.starts === 0).length;
    if (slow > 0)
      run.notify(
        `still waiting for ${formatQuantity(slow, 'peer')} to start${startHint === null ? '' : `; ${startHint}`}`,
      );
  }, REMIND_AFTER_MS);
  const detach = new AbortController();
  const hasBegun = () =>
    !run.isEnding &&
    run.hasTrained &&
    peers.every(({ trainingFromMs, exit }) => trainingFromMs !== null || exit !== null);
  if (detaches) void waitUntil(hasBegun, run.changes, detach.signal).then(() => detach.abort());
  await Promise.all([
    starts && launcher.start(run),
    run.follow(detach.signal, (host) => launcher.reinstall(run, host)),
  ]);
  clearTimeout(reminder);
  interrupt.removeEventListener('abort', stop);
  return detach.signal.aborted;
}

export function copiedFiles({ copy, out, key }: HostFlags): WorkingCopy | null {
  return copy ? workingCopyOf('.', [out, key ?? []].flat()) : null;
}

function archiveOf({ files, folders }: WorkingCopy): Uint8Array {
  const archive = packArchive(new Map([...folders, ...files]));
  printNotice(`copying ${formatQuantity(files.size, 'file')} to each host (${formatBytes(archive.length)})`);
  return archive;
}
