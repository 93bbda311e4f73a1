import { Command, Option } from 'commander';
import { applyScriptOverrides } from '../loop/script/script-scenario.ts';
import { type SimulationFlags, withSimulationFlags } from '../loop/simulator/simulation-options.ts';
import type { LoggedTarget } from '../src/config/metrics.ts';
import { configError } from '../src/support/errors.ts';
import { collect, parseBudget, parsePeers, parseSeed, parseStepTime, parseUplink } from './flags.ts';
import { targetOption } from './report.ts';
import { executeLocally } from './script/execute.ts';
import { takesSimulation } from './script/simulation-flags.ts';

interface ExecFlags extends SimulationFlags {
  strategy?: string;
  set?: string[];
  seed?: number;
  mode?: 'real' | 'simulated';
  peers: number;
  target?: LoggedTarget;
  budget?: number;
  out: string;
  json?: boolean;
}

export const execCommand = takesSimulation(
  new Command('exec')
    .description(
      'run copies of your own training script as a real or simulated swarm on this machine, and report on them',
    )
    .usage('--peers <n> [options] -- <command...>')
    .argument('<command...>', 'the program and its arguments, such as python train.py; no shell is used')
    .requiredOption('--peers <n>', 'number of copies', parsePeers)
    .addOption(targetOption())
    .option('--strategy <name>', 'simulate the script with a rival, a Python file, or its own code: distributed')
    .option('--set <path=value>', 'override a scenario field, such as parameters.local_steps=20 (repeatable)', collect)
    .option('--budget <bytes>', 'bytes per second that each peer may send', parseBudget)
    .option('--seed <n>', "seed for a simulation, and for a Python script's global generators", parseSeed)
    .addOption(
      new Option('--mode <name>', 'any of the next five flags implies simulated').choices(['real', 'simulated']),
    )
    .option('--uplink <rate>', "each peer's simulated upload bandwidth, such as 20mbit (default: 1gbit)", parseUplink)
    .option(
      '--step <time>',
      'simulated time of an optimizer step, such as 300ms (default: as measured here)',
      parseStepTime,
    ),
)
  .option('--out <folder>', "parent folder for the run's results", 'runs')
  .option('--json', "print the summary as JSON, and the copies' output to standard error")
  .action(async (command: string[], flags: ExecFlags) => {
    const { peers, target, budget, seed, mode, strategy, set = [] } = flags;
    const given = { command, peers, target, budget, seed, mode, strategy };
    const definition = applyScriptOverrides(withSimulationFlags(given, flags), set);
    if (mode === 'real' && definition.simulation !== undefined) {
      const problem = 'real peers have no simulated links or steps';
      throw configError('--mode', problem, 'remove it, or the flags of the simulation');
    }
    process.exitCode = await executeLocally(definition, flags);
  });
