import { join } from 'node:path';
import { Command, Option } from 'commander';
import { type StrategyName, strategies } from '../peer/strategies.ts';
import type { ComparisonMode } from '../runner/compare/compare.ts';
import { type ExternalName, externals, requireExternals } from '../runner/compare/external/external-run.ts';
import { parseLinks } from '../runner/compare/links.ts';
import { parseSteps } from '../runner/compare/step-times.ts';
import { ownPeerCommand } from '../runner/local/peer-process.ts';
import type { Scenario } from '../scenarios/define-scenario.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { MurmurError } from '../src/support/errors.ts';
import { registered } from '../src/support/registered.ts';
import { systemClock } from '../src/support/system-clock.ts';
import { columns } from './columns.ts';
import { exitStatus } from './exit-status.ts';
import { parseSeeds } from './flags.ts';
import { hasHeapOfChoice, runInLargeHeap } from './large-heap.ts';
import { type ScenarioFlags, scenarioOf, takesScenarios } from './scenario-flags.ts';
import { stopWhenTold } from './stop-on-signals.ts';

interface CompareFlags extends ScenarioFlags {
  strategies: StrategyName[];
  seeds: number;
  links?: ReturnType<typeof parseLinks>;
  steps?: ReturnType<typeof parseSteps>;
  mode: ComparisonMode;
  external: ExternalName[];
  tune?: boolean;
  out: string;
  json?: boolean;
}

/** Those whose peers learn from each other. */
const sharing = [...strategies]
  .filter(([, { isShared, createCoordinator }]) => isShared || createCoordinator !== undefined)
  .map(([name]) => name as StrategyName);

export const compareCommand = takesScenarios(
  new Command('compare').description('measure which way of exchanging trains a scenario the fastest'),
)
  .option('--strategies <names>', 'what to compare, such as partial,dense', parseStrategies, sharing)
  .option('--seeds <n>', 'runs of each, on seeds that all share', parseSeeds, 10)
  .option('--external <names>', 'systems in Python to compare with, such as ddp,hivemind', parseExternals, [])
  .option('--links <rates>', 'lines to put between peers, such as 10mbit,100mbit', parseLinks)
  .option('--steps <times>', 'what simulated machines take for a gradient step, such as 5ms,50ms', parseSteps)
  .addOption(
    new Option('--mode <name>', 'peers on virtual time, in processes of their own, or on hosts of their own')
      .choices(['simulated', 'real', 'hosts'])
      .default('simulated'),
  )
  .option('--tune', 'first find the learning rate that suits each, with the same number of runs')
  .option('--out <folder>', 'where the comparison has its folder; one that is there goes on', 'runs')
  .option('--json', 'print the results as JSON on standard output, and progress on standard error')
  .action(async (named: string[], flags: CompareFlags) => {
    process.exitCode = await compareScenarios(named, flags);
  });

function parseStrategies(text: string): StrategyName[] {
  const names = text.split(',').map((name) => name.trim());
  for (const name of names) registered(strategies, name, '--strategies');
  return [...new Set(names)] as StrategyName[];
}

function parseExternals(text: string): ExternalName[] {
  const names = text.split(',').map((name) => name.trim());
  for (const name of names) registered(new Map(Object.entries(externals)), name, '--external');
  return [...new Set(names)] as ExternalName[];
}

async function compareScenarios(named: readonly string[], flags: CompareFlags): Promise<number> {
  const scenarios: Scenario[] = [];
  const isSimulated = flags.mode === 'simulated';
  const mode = isSimulated ? flags.mode : 'real';
  for (const name of named) scenarios.push(await scenarioOf(name, { ...flags, mode }));
  if (flags.links !== undefined && flags.mode === 'real') {
    const problem = 'peers that share a host have no lines';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--links', problem, hint: 'use --mode hosts or simulated' });
  }
  if (flags.steps !== undefined && !isSimulated) {
    const problem = 'real machines take the time that they take';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--steps', problem, hint: 'use --mode simulated' });
  }
  if (flags.external.length > 0 && isSimulated) {
    const problem = 'systems in Python know no virtual time';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--external', problem, hint: 'use --mode real or hosts' });
  }
  requireExternals(flags.external);
  if (isSimulated && !hasHeapOfChoice()) return runInLargeHeap();
  const signals = stopWhenTold();
  const folder = join(flags.out, `compare-${[...new Set(scenarios.map((scenario) => scenario.name))].join('-')}`);
  // The charts take a while to load, and other commands need none.
  const { compare } = await import('../runner/compare/compare.ts');
  const { comparisonNote, comparisonPage, comparisonRows, comparisonTitle, comparisonTitles } = await import(
    '../runner/compare/comparison-page.ts'
  );
  const { comparisonJson, verdict } = await import('../runner/compare/systems.ts');
  const progress = flags.json ? process.stderr : process.stdout;
  try {
    const comparisons = await compare(
      { clock: systemClock, peerCommand: ownPeerCommand(), progress, interrupt: signals.signal },
      {
        ...flags,
        scenarios,
        externals: flags.external,
        tunes: flags.tune ?? false,
        links: flags.links ?? [],
        steps: flags.steps ?? [],
        folder,
        working: process.cwd(),
      },
    );
    if (comparisons === null) {
      process.stderr.write('murmur: interrupted; the same command goes on where it stood\n');
      return exitStatus.failed;
    }
    const results = comparisons.map(comparisonJson);
    const result = results.length === 1 ? results[0] : results;
    await nodeDisk.replace(join(folder, 'compare.json'), Buffer.from(`${JSON.stringify(result, null, 2)}\n`));
    await nodeDisk.replace(join(folder, 'compare.html'), Buffer.from(comparisonPage(comparisons)));
    for (const comparison of comparisons) {
      const rows = columns([comparisonTitles(comparison), ...comparisonRows(comparison)], ['system']);
      progress.write(
        `\n${[comparisonTitle(comparison), ...rows, verdict(comparison), comparisonNote(comparison)].join('\n')}\n`,
      );
    }
    progress.write(`\npage  ${join(folder, 'compare.html')}\n`);
    if (flags.json) process.stdout.write(`${JSON.stringify(result)}\n`);
    const isReached = results.some(({ systems }) => systems.some(({ missed, runs }) => missed < runs));
    return isReached ? exitStatus.reached : exitStatus.notReached;
  } finally {
    signals.release();
  }
}
