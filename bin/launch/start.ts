import { Command } from 'commander';
import { launchedScript } from '../../loop/run/launched-script.ts';
import { resolveScriptScenario, type ScriptScenarioDefinition } from '../../loop/script/script-scenario.ts';
import { given } from '../../loop/simulator/simulation-options.ts';
import { peerCountOf, readLaunchRecord } from '../../runner/launch/launch-record.ts';
import { configError } from '../../src/support/errors.ts';
import { type LaunchFlags, readHosts, refuseLineBreaks, takesLaunchFlags } from './flags.ts';
import { launchOnScheduler } from './on-scheduler.ts';
import { launchOverSsh } from './over-ssh.ts';
import { type LaunchRequest, requestOf, workingCopy } from './request.ts';

export const SCRIPT_EXAMPLES = `
  murmur launch --hosts hosts --copy -- python train.py
  murmur launch --on slurm --peers 8 --gpus 1 --sbatch '--time 4:00:00' -- python train.py
  murmur launch --on kubernetes --peers 8 --image IMAGE -- python train.py`;

/** The command of the Python package. */
export const launchScriptCommand = takesLaunchFlags(
  new Command('launch')
    .description('start your training script over ssh, on Slurm or on Kubernetes, and report on the run')
    .usage('[options] -- <command...>')
    .argument('<command...>', 'the program and its arguments, such as python train.py; no shell is used'),
)
  .addHelpText('after', `\nExamples:${SCRIPT_EXAMPLES}`)
  .action(async (command: string[], flags: LaunchFlags) => {
    process.exitCode = await launchScript({ command }, flags);
  });

/** Returns the exit status. */
export async function launchScript(definition: ScriptScenarioDefinition, flags: LaunchFlags): Promise<number> {
  const { on, target, workdir } = flags;
  refuseLineBreaks({ '--workdir': workdir });
  const earlier = flags.resume === undefined ? undefined : peerCountOf(await readLaunchRecord(flags.resume));
  const wanted = flags.peers ?? definition.peers ?? earlier;
  const peers = on === 'ssh' ? (await readHosts(flags, wanted)).length : wanted;
  if (peers === undefined) throw configError('--peers', 'is missing', 'say how many copies of the script to start');
  if (on === 'kubernetes' && flags.image === undefined)
    throw configError('--image', 'is missing', "name a container image that has the script's Python and framework");
  const scenario = resolveScriptScenario({ ...definition, ...given({ target }), peers });
  // A queued job starts later, and must not see what has been edited since.
  const copied = flags.copy || on !== 'ssh' ? workingCopy(flags) : null;
  return launch(await requestOf(launchedScript(scenario, workdir ?? null), { peers, copied }, flags), flags);
}

/** Returns the exit status. */
export function launch(request: LaunchRequest, flags: LaunchFlags): Promise<number> {
  return flags.on === 'ssh' ? launchOverSsh(request, flags) : launchOnScheduler(request, flags);
}
