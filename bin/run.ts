import { Command } from 'commander';
import { type PeerCommand, preparePeerProcess } from '../runner/local/prepared-process.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { given } from '../runner/script/simulation/simulation-options.ts';
import type { ScenarioComponents, ScenarioOutcome } from '../runner/trainer/run-scenario.ts';
import { scenarioOf } from '../runner/trainer/scenario-of.ts';
import { DATA_ONLY_SCENARIO } from '../scenarios/data-defaults.ts';
import type { ScenarioDefinition } from '../scenarios/define-scenario.ts';
import { besideScenario, type ScriptScenarioDefinition } from '../scenarios/script-scenario.ts';
import { formatQuantity } from '../src/support/format.ts';
import { systemClock } from '../src/system/system-clock.ts';
import { exitStatus, printError, printSummary } from './exit-status.ts';
import { parseProcesses } from './flags.ts';
import { needsLargeHeap, runInLargeHeap } from './large-heap.ts';
import { type ScenarioFlags, takesScenario } from './scenario-flags.ts';
import { refuseOptions, scriptIn } from './script/arguments.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

interface RunFlags extends ScenarioFlags {
  data?: string;
  out: string;
  json?: boolean;
}

export const runCommand: Command = takesScenario(
  new Command('run').description('train a scenario on this machine, with real or simulated peers'),
  '[name|file]',
)
  .option('--data <path>', 'file or folder to train on; without a scenario, the default model trains for ten epochs')
  .option('--processes <n>', 'number of processes that the peers share (default: one per peer)', parseProcesses)
  .option('--mode <name>', 'real: peers run in child processes; simulated: peers run in one process on a virtual clock')
  .option('--out <folder>', "parent folder for the run's results", 'runs')
  .option('--json', 'print the summary as JSON on standard output, and progress on standard error')
  .action(async (nameOrFile: string | undefined, flags: RunFlags) => {
    if (nameOrFile === undefined && flags.data === undefined)
      runCommand.error("error: missing required argument 'name|file'");
    process.exitCode = await run(nameOrFile, flags);
  });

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
  const signals = stopOnSignalsOrParentExit();
  // Imported lazily to keep `murmur --help` fast.
  const { runScenario } = await import('../runner/trainer/run-scenario.ts');
  const components: ScenarioComponents = {
    clock: systemClock,
    peerCommand,
    progress: flags.json ? process.stderr : process.stdout,
    interrupt: signals.signal,
  };
  try {
    const outcome = await runScenario(components, scenario, { out: flags.out, working: process.cwd() });
    return conclude(outcome, flags.json === true);
  } finally {
    signals.release();
  }
}

function conclude(outcome: ScenarioOutcome, json: boolean): number {
  const { ending, folder } = outcome;
  if (ending.kind === 'failed') {
    const status = printError(ending.error);
    // Invalid input is rejected before training starts, so there are no results to point to.
    if (status === exitStatus.failed) process.stderr.write(`murmur: partial results are in ${folder}\n`);
    return status;
  }
  if (ending.kind === 'interrupted') {
    process.stderr.write(`murmur: interrupted; partial results are in ${folder}\n`);
    return exitStatus.failed;
  }
  if (ending.kind === 'overdue') {
    const peers = formatQuantity(ending.unfinished, 'peer');
    process.stderr.write(`murmur: stopped ${peers} that did not finish within the time limit and grace period\n`);
  }
  const status = printSummary(outcome, json);
  if (outcome.missing === null) return status;
  printError(outcome.missing);
  return exitStatus.failed;
}
