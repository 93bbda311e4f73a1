import { existsSync } from 'node:fs';
import { Command } from 'commander';
import type { Manifest } from '../trainer/manifest.ts';
import { builtInNames } from '../trainer/resolver/load.ts';
import { launchedTrainer, type TrainerLaunchOptions } from '../trainer/run/launched-trainer.ts';
import { readRunnableManifest } from '../trainer/run/methods-file.ts';
import { scenarioOf } from '../trainer/run/scenario-of.ts';
import { planRun } from '../trainer/run/write-plan.ts';
import { type LaunchFlags, readWhole, refuseLineBreaks, takesLaunchFlags } from './launch/flags.ts';
import { requestOf, workingCopy } from './launch/request.ts';
import { launch, launchScript, SCRIPT_EXAMPLES } from './launch/start.ts';
import { printNotice } from './output.ts';
import { takesOverrides } from './scenario-flags.ts';
import { refuseOptions, scriptIn } from './script/arguments.ts';

type Flags = LaunchFlags & TrainerLaunchOptions & { set?: string[] };

/** The largest model takes 1.5 GiB. */
const MAX_START_BYTES = 2 ** 31 - 1;

const EXAMPLES = `
Examples:
  murmur launch scenario.ts --hosts hosts
  murmur launch scenario.ts --on slurm
  murmur launch scenario.ts --on kubernetes --resume runs/NAME${SCRIPT_EXAMPLES}`;

export const launchCommand: Command = takesOverrides(
  takesLaunchFlags(
    new Command('launch')
      .description('start peers over ssh, on Slurm or on Kubernetes, and collect their results')
      .argument('<file...>', 'a scenario, a manifest from murmur plan, or -- and the command of a training script'),
  ),
)
  .option('--data <folder>', 'path of the data set on every host, relative to the home folder')
  .option(
    '--murmur <command>',
    'command that runs murmur on the hosts (default: this version, which is sent to a host that lacks it)',
  )
  .addHelpText('after', EXAMPLES)
  .action(async (args: string[], flags: Flags) => {
    const script = await scriptIn(args, flags.set);
    if (script !== null) {
      refuseOptions(launchCommand, ['data', 'backend', 'murmur'], 'the built-in trainer');
      process.exitCode = await launchScript(script, flags);
      return;
    }
    if (args.length > 1) launchCommand.error("expected one file; write -- before a script's command");
    refuseOptions(launchCommand, ['target', 'workdir', 'allowDifferentCode'], 'a script');
    refuseLineBreaks({ '--murmur': flags.murmur });
    const { manifest, weights } = await planOf(args[0]!, flags);
    const copied = flags.copy ? workingCopy(flags) : null;
    const workload = launchedTrainer(manifest, weights, flags, copied);
    process.exitCode = await launch(await requestOf(workload, { peers: manifest.peers, copied }, flags), flags);
  });

async function planOf(
  source: string,
  { peers, set }: Flags,
): Promise<{ manifest: Manifest; weights: Uint8Array | null }> {
  if (/\.m?[jt]s$/.test(source) || (!existsSync(source) && (await builtInNames()).includes(source))) {
    const plan = await planRun(await scenarioOf(source, { peers, set, mode: 'real' }), printNotice);
    for (const note of plan.notes) printNotice(`data: ${note}`);
    return plan;
  }
  refuseOptions(launchCommand, ['peers', 'set'], 'a scenario or a script');
  const manifest = await readRunnableManifest(source);
  const sizeHint = 'start from a smaller model';
  const weights = manifest.start && (await readWhole(manifest.start.path, MAX_START_BYTES, 'start', sizeHint));
  return { manifest, weights };
}
