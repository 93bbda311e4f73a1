import { Command, Option } from 'commander';
import { ownPeerCommand } from '../runner/local/peer-process.ts';
import {
  type ComparisonSettings,
  DEFAULT_SEEDS,
  exchangingStrategies,
  prepareComparison,
  runComparison,
} from '../runner/trainer/run-comparison.ts';
import { systemClock } from '../src/support/system-clock.ts';
import { exitStatus } from './exit-status.ts';
import { parseSeeds } from './flags.ts';
import { hasExplicitHeapSize, runInLargeHeap } from './large-heap.ts';
import { columns, printNotice } from './output.ts';
import { takesScenarios } from './scenario-flags.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

type CompareFlags = ComparisonSettings & { json?: boolean };

export const compareCommand = takesScenarios(
  new Command('compare').description('measure which exchange strategy reaches the target fastest'),
)
  .option('--strategies <names>', 'strategies to compare, such as partial,dense', parseList, exchangingStrategies)
  .option('--seeds <n>', 'runs per strategy; all strategies use the same seeds', parseSeeds, DEFAULT_SEEDS)
  .option('--external <names>', 'Python baselines to include, such as ddp,hivemind', parseList)
  .option('--links <rates>', 'link speeds to test, such as 10mbit,100mbit', parseList)
  .option('--steps <times>', 'simulated durations of a gradient step, such as 5ms,50ms', parseList)
  .addOption(
    new Option('--mode <name>', 'run peers on a virtual clock, in local processes, or in network namespaces')
      .choices(['simulated', 'real', 'hosts'])
      .default('simulated'),
  )
  .option('--tune', "tune each strategy's learning rate first, with the same number of runs for each")
  .option('--out <folder>', 'parent folder for the results; an unfinished comparison there is resumed', 'runs')
  .option('--json', 'print the results as JSON on standard output, and progress on standard error')
  .action(async (named: string[], flags: CompareFlags) => {
    process.exitCode = await compareScenarios(named, flags);
  });

function parseList(text: string): string[] {
  return text.split(',').map((name) => name.trim());
}

async function compareScenarios(named: readonly string[], flags: CompareFlags): Promise<number> {
  const init = await prepareComparison(named, flags);
  if (init.mode === 'simulated' && !hasExplicitHeapSize()) return runInLargeHeap();
  const signals = stopOnSignalsOrParentExit();
  const progress = flags.json ? process.stderr : process.stdout;
  try {
    const components = { clock: systemClock, peerCommand: ownPeerCommand(), progress, interrupt: signals.signal };
    const outcome = await runComparison(components, init);
    if (outcome === null) {
      printNotice('interrupted; run the same command again to resume');
      return exitStatus.failed;
    }
    const { comparisonNote, comparisonRows, comparisonTitle, comparisonTitles } = await import(
      '../runner/trainer/compare/comparison-page.ts'
    );
    const { verdict } = await import('../runner/trainer/compare/systems.ts');
    for (const comparison of outcome.comparisons) {
      const rows = columns([comparisonTitles(comparison), ...comparisonRows(comparison)], ['system']);
      const lines = [comparisonTitle(comparison), ...rows, verdict(comparison), comparisonNote(comparison)];
      progress.write(`\n${lines.join('\n')}\n`);
    }
    progress.write(`\npage  ${outcome.pageFile}\n`);
    if (flags.json) process.stdout.write(`${JSON.stringify(outcome.json)}\n`);
    const isReached = outcome.results.some(({ systems }) => systems.some(({ missed, runs }) => missed < runs));
    return isReached ? exitStatus.reached : exitStatus.notReached;
  } finally {
    signals.release();
  }
}
