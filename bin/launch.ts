import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { formatSharedKey } from '../protocols/transports/libp2p/shared-key.ts';
import { readManifest } from '../runner/trainer/manifest-file.ts';
import { START_FILE } from '../scenarios/manifest.ts';
import { printable } from '../src/support/printable.ts';
import { systemClock } from '../src/support/system-clock.ts';
import type { BackendName } from '../trainer/compute/compute.ts';
import { exitStatus, printSummary } from './exit-status.ts';
import { backendHelp, parseBackend } from './flags.ts';
import type { HostFlags } from './launch-flags.ts';
import { readHostFlags, readWhole, refuseLineBreaks, takesHosts } from './launch-flags.ts';
import { refuseOptions, scriptIn } from './script/arguments.ts';
import { launchAndPrint } from './script/launch.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

interface LaunchFlags extends HostFlags {
  data?: string;
  backend?: BackendName;
  murmur: string;
}

/** The largest model takes 1.5 GiB. */
const MAX_START_BYTES = 2 ** 31 - 1;

export const launchCommand = takesHosts(
  new Command('launch')
    .description('start peers on other machines over ssh and collect their results')
    .argument(
      '<file...>',
      'a manifest from murmur plan, a scenario with a command, or -- and the command of a training script',
    ),
)
  .option('--data <folder>', 'path of the data set on every host, relative to the home folder')
  .option('--backend <name>', backendHelp, parseBackend)
  .option('--murmur <command>', 'command that runs murmur on the hosts', 'murmur')
  .action(async (args: string[], flags: LaunchFlags, command: Command) => {
    const script = await scriptIn(args);
    if (script !== null) {
      refuseOptions(command, ['data', 'backend', 'murmur'], 'the built-in trainer');
      process.exitCode = await launchAndPrint(script, flags);
      return;
    }
    if (args.length > 1) command.error("expected one file; write -- before a script's command");
    refuseOptions(command, ['peers', 'target', 'workdir', 'maxRestarts'], 'a script');
    process.exitCode = await launchPeers(args[0]!, flags);
  });

async function launchPeers(file: string, flags: LaunchFlags): Promise<number> {
  const manifest = await readManifest(file);
  const { hosts, key } = await readHostFlags(flags, manifest.peers);
  const { data, backend, state, ssh, murmur, port, out, json = false } = flags;
  refuseLineBreaks({ '--data': data, '--state': state, '--murmur': murmur });
  const signals = stopOnSignalsOrParentExit();
  // Imported lazily, because the charting library is slow to load.
  const { KEY_FILE, launch } = await import('../runner/trainer/launch/launch.ts');
  const start = manifest.start && (await readWhole(manifest.start.path, MAX_START_BYTES, 'start'));
  const files = new Map<string, Uint8Array>([[KEY_FILE, Buffer.from(formatSharedKey(key))]]);
  if (start !== null) files.set(START_FILE, start);
  const args = backend === undefined ? [] : ['--backend', backend];
  const warn = (message: string) => void process.stderr.write(`murmur: ${printable(message)}\n`);
  try {
    const progress = json ? process.stderr : process.stdout;
    const { remarks, hasFailed, ...measured } = await launch(
      { clock: systemClock, progress, interrupt: signals.signal, warn },
      {
        manifest: { ...manifest, start: manifest.start && { ...manifest.start, path: START_FILE } },
        files,
        hosts,
        ssh,
        murmur,
        args,
        data: data ?? null,
        state: state ?? null,
        timeoutSeconds: flags.timeout,
        port,
        out,
      },
    );
    for (const remark of remarks) warn(remark);
    const status = printSummary(
      { ...measured, control: null, replicas: join(dirname(measured.reportFile), 'replicas') },
      json,
    );
    return signals.signal.aborted || hasFailed ? exitStatus.failed : status;
  } finally {
    signals.release();
  }
}
