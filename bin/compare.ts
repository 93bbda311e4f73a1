import { Command } from 'commander';
import { besideScenario } from '../loop/script/script-scenario.ts';
import { trainerWorkload } from '../trainer/compare/workload.ts';
import { type CompareFlags, compareAndPrint, compareScript, takesComparison } from './comparison.ts';
import { backendHelp, parseBackend, parseJobs } from './flags.ts';
import { needsLargeHeap, runInLargeHeap } from './large-heap.ts';
import { refuseOptions, scriptIn } from './script/arguments.ts';
import { runStudy } from './study.ts';

const EXAMPLES = `
Examples:
  murmur compare scenario.ts --strategies adaptive,ako,one-machine --links 20mbit --steps 50ms
  murmur compare scenario.ts --strategies adaptive,one-machine --peers 2,4,8
  murmur compare --target loss=2.1 --links 20mbit --steps 300ms -- python train.py`;

export const compareCommand = takesComparison(
  new Command('compare')
    .description('measure time to target: of each exchange strategy, or of your own script alone and in swarms')
    .argument(
      '<name|file...>',
      'built-in scenarios (see murmur list) or their files, or -- and the command of a training script',
    ),
)
  .option('--backend <name>', backendHelp, parseBackend)
  .option('--no-tune', "keep the scenario's learning rate on one machine too")
  .option('--jobs <n>', 'simulated runs to make at once (default: one per core, if the memory allows)', parseJobs)
  .addHelpText('after', EXAMPLES)
  .action(async (named: string[], flags: CompareFlags, command: Command) => {
    const script = await scriptIn(named);
    if (script !== null) {
      refuseOptions(command, [...(flags.tune ? [] : ['tune']), 'jobs', 'backend'], 'the built-in trainer');
      process.exitCode = await compareScript(besideScenario(script, named[0]!), flags);
      return;
    }
    refuseOptions(command, ['target', 'latency', 'baseline', 'rival', 'timeout'], 'a script');
    process.exitCode = await runStudy(flags.json, async (components) => {
      const workload = await trainerWorkload(components, named, flags);
      if (flags.mode === 'simulated' && needsLargeHeap(workload.peers)) return runInLargeHeap();
      return compareAndPrint(components, workload, flags.json ?? false);
    });
  });
