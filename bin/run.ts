import { join } from 'node:path';
import { Command } from 'commander';
import { ownPeerCommand } from '../runner/local/peer-process.ts';
import { type PeerCommand, preparePeerProcess } from '../runner/local/prepared-process.ts';
import type { ScenarioComponents, ScenarioOutcome } from '../runner/run-scenario.ts';
import { MurmurError } from '../src/support/errors.ts';
import { systemClock } from '../src/support/system-clock.ts';
import { complain, exitStatus, printSummary } from './exit-status.ts';
import { parseProcesses } from './flags.ts';
import { hasHeapOfChoice, runInLargeHeap } from './large-heap.ts';
import { type ScenarioFlags, scenarioOf, takesScenario } from './scenario-flags.ts';
import { stopWhenTold } from './stop-on-signals.ts';

interface RunFlags extends ScenarioFlags {
  out: string;
  json?: boolean;
}

export const runCommand = takesScenario(
  new Command('run').description('train a scenario on this machine, with real or simulated peers'),
)
  .option('--processes <n>', 'number of processes that the peers share; one each where left out', parseProcesses)
  .option('--mode <name>', 'real: peers in processes of their own; simulated: all in one process, on virtual time')
  .option('--out <folder>', 'where the run makes a folder for its results', 'runs')
  .option('--json', 'print the summary as JSON on standard output, and progress on standard error')
  .action(async (nameOrFile: string, flags: RunFlags) => {
    process.exitCode = await run(nameOrFile, flags);
  });

async function run(nameOrFile: string, flags: RunFlags): Promise<number> {
  // The first peers load while it is found out what they are to do.
  const peerCommand = flags.mode === 'simulated' ? ownPeerCommand() : preparePeerProcess(ownPeerCommand());
  try {
    return await runWith(peerCommand, nameOrFile, flags);
  } finally {
    peerCommand.takePrepared?.()?.kill();
  }
}

async function runWith(peerCommand: PeerCommand, nameOrFile: string, flags: RunFlags): Promise<number> {
  const scenario = await scenarioOf(nameOrFile, flags);
  // A script's own number of processes is for its real runs.
  if (flags.processes !== undefined && scenario.mode === 'simulated') {
    const problem = 'a simulated run is one process';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--processes', problem, hint: 'leave it out' });
  }
  if (scenario.mode === 'simulated' && !hasHeapOfChoice()) return runInLargeHeap();
  const signals = stopWhenTold();
  // Only a run needs the charts of its report; peers, which are many, start without them.
  const { runScenario } = await import('../runner/run-scenario.ts');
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
    const status = complain(ending.error);
    // Bad input is refused by the peers before anything is measured.
    if (status === exitStatus.failed) process.stderr.write(`murmur: what was measured until then is in ${folder}\n`);
    return status;
  }
  if (ending.kind === 'interrupted') {
    process.stderr.write(`murmur: interrupted; what was measured until then is in ${folder}\n`);
    return exitStatus.failed;
  }
  if (ending.kind === 'overdue') {
    const many = `${ending.unfinished} ${ending.unfinished === 1 ? 'peer' : 'peers'}`;
    process.stderr.write(`murmur: time was up long ago, and ${many} had not come to an end: stopped\n`);
  }
  const status = printSummary({ ...outcome, replicas: join(folder, 'replicas') }, json);
  if (outcome.missing === null) return status;
  complain(outcome.missing);
  return exitStatus.failed;
}
