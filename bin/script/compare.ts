import { Command, Option } from 'commander';
import { parseLinks } from '../../runner/compare/links.ts';
import { parseSteps } from '../../runner/compare/step-times.ts';
import type { ScriptComparisonInit } from '../../runner/script/compare/compare-script.ts';
import {
  scriptComparisonJson,
  scriptComparisonNotes,
  scriptComparisonRows,
  scriptVerdict,
} from '../../runner/script/compare/script-comparison.ts';
import type { LoggedTarget, ScriptScenarioDefinition } from '../../scenarios/script-scenario.ts';
import { resolveScriptScenario } from '../../scenarios/script-scenario.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { formatList } from '../../src/support/format.ts';
import { exitStatus } from '../exit-status.ts';
import { parseList, parsePeers, parseSeed, parseSeeds, parseStepTime } from '../flags.ts';
import { columns } from '../output.ts';
import { targetOption } from '../report.ts';
import { withScriptComponents } from './execute.ts';
import type { SimulationFlags } from './simulation-flags.ts';
import { given, takesSimulation, withSimulationFlags } from './simulation-flags.ts';

/** The only strategy of a script's sidecar. */
const OWN_STRATEGY = 'adaptive';

export interface ScriptCompareFlags extends SimulationFlags {
  target?: LoggedTarget;
  peers?: number[];
  links?: string[];
  steps?: string[];
  seed?: number;
  seeds?: number;
  strategies?: string[];
  external?: string[];
  mode: 'simulated' | 'real' | 'hosts';
  out: string;
  json?: boolean;
}

/** Adds the flags that both packages have. */
export function takesComparison(command: Command, strategies: readonly string[] = [OWN_STRATEGY]): Command {
  return takesSimulation(
    command
      .option('--peers <n>', 'number of peers; for a script also a list, such as 2,4,8', (text) =>
        parseList(text).map(parsePeers),
      )
      .option('--links <rates>', 'link speeds to test, such as 10mbit,100mbit', parseList)
      .option('--steps <times>', 'simulated durations of a gradient step, such as 5ms,50ms', parseList)
      .addOption(new Option('--step <time>').argParser(parseStepTime).conflicts('steps').hideHelp())
      .option('--seed <n>', 'the first seed', parseSeed)
      .option(
        '--seeds <n>',
        'runs per system, all with the same seeds (default: 1 for a script, otherwise 10)',
        parseSeeds,
      )
      .option(
        '--strategies <names>',
        `strategies to compare; a script has only ${OWN_STRATEGY} (default: ${strategies.join(', ')})`,
        parseList,
      )
      .option('--external <names>', 'Python baselines for the built-in trainer, such as ddp,hivemind', parseList)
      .addOption(
        new Option('--mode <name>', 'run peers on a virtual clock, in local processes, or in network namespaces')
          .choices(['simulated', 'real', 'hosts'])
          .default('simulated'),
      )
      .addOption(targetOption()),
  )
    .option('--out <folder>', 'parent folder for the results', 'runs')
    .option('--json', 'print the results as JSON on standard output, and progress on standard error');
}

/** The command of the Python package. */
export const compareScriptCommand = takesComparison(
  new Command('compare')
    .description('measure whether your training script reaches a target faster in a swarm than on one machine')
    .usage('--target <name=value> [options] -- <command...>')
    .argument('<command...>', 'the program and its arguments, such as python train.py; no shell is used'),
).action(async (command: string[], flags: ScriptCompareFlags) => {
  process.exitCode = await compareAndPrint({ command }, flags);
});

/** Returns the exit status. */
export async function compareAndPrint(
  definition: ScriptScenarioDefinition,
  flags: ScriptCompareFlags,
): Promise<number> {
  const init = comparisonOf(definition, flags);
  // Imported lazily, because the charting library is slow to load.
  const { compareScript } = await import('../../runner/script/compare/compare-script.ts');
  const { comparisons, pageFile } = await withScriptComponents(flags.json ?? false, (components) =>
    compareScript(components, init),
  );
  const progress = flags.json ? process.stderr : process.stdout;
  for (const comparison of comparisons) {
    const lines = [
      ...columns(scriptComparisonRows(comparison), ['system']),
      '',
      scriptVerdict(comparison),
      ...scriptComparisonNotes(comparison),
    ];
    progress.write(`\n${lines.join('\n')}\n`);
  }
  progress.write(`\npage  ${pageFile}\n`);
  if (flags.json) process.stdout.write(`${JSON.stringify(scriptComparisonJson(comparisons))}\n`);
  const runs = comparisons.flatMap(({ systems }) => systems.flatMap((system) => system.runs));
  return runs.some((run) => run.timeToTargetSeconds !== null) ? exitStatus.reached : exitStatus.notReached;
}

function comparisonOf(definition: ScriptScenarioDefinition, flags: ScriptCompareFlags): ScriptComparisonInit {
  const { mode, seed, seeds = 1, links = [], steps = [], out } = flags;
  for (const [field, names = []] of [
    ['--strategies', flags.strategies],
    ['--external', flags.external],
  ] as const) {
    const refused = names.filter((name) => name !== OWN_STRATEGY);
    const hint = `a script always uses ${OWN_STRATEGY}, so compare the others on a scenario of the built-in trainer`;
    if (refused.length > 0)
      throw invalid(field, `${formatList(refused)} cannot serve a script's own training loop`, hint);
  }
  if (mode === 'hosts') throw invalid('--mode', 'a script cannot run in network namespaces', 'use simulated or real');
  if (mode === 'real' && (links.length + steps.length > 0 || withSimulationFlags(definition, flags) !== definition))
    throw invalid('--mode', 'real peers have no simulated links or steps', 'use --mode simulated');
  const { target, ...scenario } = resolveScriptScenario(
    withSimulationFlags({ ...definition, ...given({ seed, target: flags.target }), mode }, flags),
  );
  if (target === null)
    throw invalid(
      '--target',
      'is needed to compare a script',
      'name a value that it passes to swarm.log, as in --target loss=2.1',
    );
  const peers = [...new Set(flags.peers ?? [scenario.peers])].filter((count) => count > 1);
  if (peers.length === 0)
    throw invalid('--peers', 'one machine is always included', 'name a swarm of at least 2 peers');
  const stepsMs = steps.flatMap(parseSteps).map(({ ms }) => ms);
  return {
    scenario: { ...scenario, target },
    peers,
    links: [...new Set(links)].flatMap(parseLinks),
    stepsMs,
    seeds,
    out,
  };
}

function invalid(field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}
