import { Command } from 'commander';
import { besideScenario, type ScriptScenarioDefinition } from '../loop/script/script-scenario.ts';
import { given } from '../loop/simulator/simulation-options.ts';
import { statsOf } from '../runner/local/file-stamps.ts';
import { type PeerCommand, preparePeerProcess } from '../runner/local/prepared-process.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { DATA_ONLY_SCENARIO } from '../trainer/resolver/data-defaults.ts';
import type { ScenarioDefinition } from '../trainer/resolver/define-scenario.ts';
import { builtInNames } from '../trainer/resolver/load.ts';
import { scenarioOf } from '../trainer/run/scenario-of.ts';
import { parseProcesses } from './flags.ts';
import { needsLargeHeap, runInLargeHeap } from './large-heap.ts';
import { runAndPrint } from './run-trainer.ts';
import { SCENARIO_HELP, type ScenarioFlags, takesScenario } from './scenario-flags.ts';
import { refuseOptions, scriptIn } from './script/arguments.ts';

interface RunFlags extends ScenarioFlags {
  data?: string;
  out: string;
  json?: boolean;
}

const EXAMPLES = `
Examples:
  murmur run flock
  murmur run scenario.ts --mode simulated --set training.learningRate=0.05
  murmur run --data houses.csv`;

export const runCommand: Command = takesScenario(
  new Command('run').description(
    "train a scenario on this machine, with real or simulated peers, or repeat the run in a run's folder",
  ),
  '[name|file|folder]',
  `${SCENARIO_HELP}, or the folder of a run to repeat`,
)
  .option('--data <path>', 'file or folder to train on; without a scenario, the default model trains for ten epochs')
  .option('--processes <n>', 'number of processes that the peers share (default: one per peer)', parseProcesses)
  .option(
    '--mode <name>',
    "real: peers run in child processes; simulated: peers run in one process on a virtual clock (default: the scenario's mode, or real)",
  )
  .option('--out <folder>', "parent folder for the run's results", 'runs')
  .option('--json', 'print the summary as JSON on standard output, and progress on standard error')
  .addHelpText('after', EXAMPLES)
  .action(async (nameOrFile: string | undefined, flags: RunFlags) => {
    if (nameOrFile === undefined && flags.data === undefined)
      runCommand.error("error: missing required argument 'name|file'");
    if (nameOrFile !== undefined && (await isEarlierRun(nameOrFile))) {
      refuseOptions(runCommand, ['seed', 'peers', 'set', 'backend', 'processes', 'mode'], 'a scenario or a script');
      process.exitCode = await (await import('./repeat-run.ts')).repeatRun(nameOrFile, flags);
    } else process.exitCode = await run(nameOrFile, flags);
  });

async function isEarlierRun(argument: string): Promise<boolean> {
  if (argument.endsWith('.json')) return true;
  return statsOf(argument)?.isDirectory() === true && !(await builtInNames()).includes(argument);
}

async function run(nameOrFile: string | undefined, flags: RunFlags): Promise<number> {
  // Start the first peer process now, so that it loads its modules while the scenario is being resolved.
  const peerCommand = flags.mode === 'simulated' ? ownPeerCommand() : preparePeerProcess(ownPeerCommand());
  try {
    if (nameOrFile === undefined) return await runWith(peerCommand, DATA_ONLY_SCENARIO, flags);
    const script = await scriptIn([nameOrFile], flags.set);
    if (script === null) return await runWith(peerCommand, nameOrFile, flags);
    peerCommand.takePrepared?.()?.kill();
    return await runScriptScenario(besideScenario(script, nameOrFile), flags);
  } finally {
    peerCommand.takePrepared?.()?.kill();
  }
}

async function runScriptScenario(definition: ScriptScenarioDefinition, flags: RunFlags): Promise<number> {
  refuseOptions(runCommand, ['processes', 'backend', 'data'], 'the built-in trainer');
  const { executeLocally } = await import('./script/execute.ts');
  const { seed, peers, mode } = flags;
  return executeLocally({ ...definition, ...given({ seed, peers, mode }) } as ScriptScenarioDefinition, flags);
}

async function runWith(
  peerCommand: PeerCommand,
  source: ScenarioDefinition | string,
  flags: RunFlags,
): Promise<number> {
  const scenario = await scenarioOf(source, flags);
  if (scenario.mode === 'simulated') {
    peerCommand.takePrepared?.()?.kill();
    if (needsLargeHeap(scenario.peers)) return runInLargeHeap();
  }
  // Imported lazily to keep `murmur --help` fast.
  const { runScenario } = await import('../trainer/run/run-scenario.ts');
  const paths = { out: flags.out, working: process.cwd() };
  return (await runAndPrint(peerCommand, flags.json === true, (each) => runScenario(each, scenario, paths))).status;
}
