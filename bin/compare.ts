import { Command } from 'commander';
import { ownPeerCommand } from '../runner/local/peer-process.ts';
import {
  type ComparisonSettings,
  exchangingStrategies,
  prepareComparison,
  runComparison,
} from '../runner/trainer/run-comparison.ts';
import { systemClock } from '../src/support/system-clock.ts';
import { exitStatus } from './exit-status.ts';
import { parsePeers } from './flags.ts';
import { hasExplicitHeapSize, runInLargeHeap } from './large-heap.ts';
import { columns, printNotice } from './output.ts';
import { takesOverrides } from './scenario-flags.ts';
import { besideScenario, refuseOptions, scriptIn } from './script/arguments.ts';
import type { ScriptCompareFlags } from './script/compare.ts';
import { compareAndPrint, takesComparison } from './script/compare.ts';
import { stopOnSignalsOrParentExit } from './stop-on-signals.ts';

type CompareFlags = ComparisonSettings & { json?: boolean };

export const compareCommand = takesOverrides(
  takesComparison(
    new Command('compare')
      .description('measure time to target: of each exchange strategy, or of your own script alone and in swarms')
      .argument(
        '<name|file...>',
        'built-in scenarios (see murmur list) or their files, or -- and the command of a training script',
      ),
    exchangingStrategies,
  ),
)
  .option('--tune', "tune each strategy's learning rate first, with the same number of runs for each")
  .action(async (named: string[], flags: ScriptCompareFlags & Pick<CompareFlags, 'set'>, command: Command) => {
    const script = await scriptIn(named, flags.set);
    if (script !== null) {
      refuseOptions(command, ['tune', 'backend'], 'the built-in trainer');
      process.exitCode = await compareAndPrint(besideScenario(script, named[0]!), flags);
      return;
    }
    refuseOptions(command, ['target', 'step', 'latency', 'coding', 'timeout'], 'a script');
    // A list is an error here.
    const peers = flags.peers && parsePeers(flags.peers.join());
    process.exitCode = await compareScenarios(named, { ...flags, peers });
  });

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
