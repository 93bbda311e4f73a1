import { Command } from 'commander';
import { launchScript } from '../../runner/script/launch/launch-script.ts';
import { given } from '../../runner/script/simulation/simulation-options.ts';
import type { ScriptScenarioDefinition } from '../../scenarios/script-scenario.ts';
import { resolveScriptScenario } from '../../scenarios/script-scenario.ts';
import type { HostFlags } from '../launch-flags.ts';
import { readHostFlags, refuseLineBreaks, takesHosts } from '../launch-flags.ts';
import { execute } from './execute.ts';

/** The command of the Python package. */
export const launchScriptCommand = takesHosts(
  new Command('launch')
    .description('start your training script on other machines over ssh, and report on the run')
    .usage('--hosts <file> [options] -- <command...>')
    .argument('<command...>', 'the program and its arguments, such as python train.py; no shell is used'),
).action(async (command: string[], flags: HostFlags) => {
  process.exitCode = await launchAndPrint({ command }, flags);
});

/** Returns the exit status. */
export async function launchAndPrint(definition: ScriptScenarioDefinition, flags: HostFlags): Promise<number> {
  const { target, state = null, workdir = null, timeout: timeoutSeconds, json = false } = flags;
  refuseLineBreaks({ '--state': flags.state, name: resolveScriptScenario(definition).name });
  const { hosts, key } = await readHostFlags(flags, flags.peers ?? definition.peers);
  const scenario = resolveScriptScenario({ ...definition, ...given({ target }), peers: hosts.length });
  const init = { ...flags, scenario, hosts, key, state, workdir, timeoutSeconds };
  return execute(scenario, json, (components) => launchScript(components, init));
}
