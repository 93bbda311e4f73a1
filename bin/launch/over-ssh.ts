import { quote } from 'shlex';
import { REMIND_AFTER_MS } from '../../loop/script/script-run.ts';
import { Launcher } from '../../runner/ssh/launcher.ts';
import { SshLaunch } from '../../runner/ssh/ssh-launch.ts';
import { formatQuantity } from '../../src/support/format.ts';
import { waitUntil } from '../../src/support/notifier.ts';
import { printNotice } from '../output.ts';
import { stopOnSignals } from '../stop-on-signals.ts';
import { concludeLaunch, printDetached } from './conclude.ts';
import { type LaunchFlags, readHosts } from './flags.ts';
import { type LaunchRequest, resumedAs } from './request.ts';
import { showing, stopOnAbort } from './showing.ts';

/** Returns the exit status. */
export async function launchOverSsh(request: LaunchRequest, flags: LaunchFlags): Promise<number> {
  const { json = false } = flags;
  const resumed = resumedAs(SshLaunch, request.resumed);
  let run: SshLaunch | undefined;
  const launcher = new Launcher((line) => (run?.notify ?? printNotice)(line), {
    ...request,
    resumed,
    hosts: await readHosts(flags, request.peers),
    ssh: flags.ssh,
    state: flags.state ?? resumed?.record.state ?? null,
    allowsDifferentCode: flags.allowDifferentCode ?? false,
  });
  using stop = stopOnSignals({ outlivesTerminal: true });
  const goesOn = resumed !== null && (await launcher.replaceLostHosts(resumed));
  const launched = goesOn ? resumed : await launcher.prepare();
  run = launched;
  if (run.failures.length === 0)
    printNotice(
      `${goesOn ? 'following' : 'launching'} ${quote(run.folder)}; it outlives this terminal, and Ctrl-C stops it`,
    );
  const options = { starts: !goesOn, detaches: flags.detach ?? false };
  const hasDetached = await showing(run, json, () => startAndFollow(launcher, launched, options, stop.signal));
  return hasDetached ? printDetached(run, 'training has begun', json) : (await concludeLaunch(run, json)).status;
}

/** Returns whether it has detached from a run that goes on. */
async function startAndFollow(
  launcher: Launcher,
  run: SshLaunch,
  { starts, detaches }: { readonly starts: boolean; readonly detaches: boolean },
  interrupt: AbortSignal,
): Promise<boolean> {
  using _ = stopOnAbort(run, interrupt);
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
  return detach.signal.aborted;
}
