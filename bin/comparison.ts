import { Command, Option } from 'commander';
import { split } from 'shlex';
import { type ScriptCompareOptions, scriptWorkload } from '../loop/compare/workload.ts';
import type { ScriptScenarioDefinition } from '../loop/script/script-scenario.ts';
import { OWN_STRATEGY, RIVALS } from '../loop/script/strategies.ts';
import { runComparison } from '../runner/compare/compare.ts';
import type { ComparedWorkload, Run } from '../runner/compare/comparison.ts';
import { TUNED_COLUMN, tableOf } from '../runner/compare/findings.ts';
import { DEFAULT_MINUTES } from '../runner/compare/more-seeds.ts';
import { MAX_SEEDS } from '../runner/compare/remedies.ts';
import { type Section, sweepsOf, sweepTable } from '../runner/compare/sweep.ts';
import { DEFAULT_TRIALS } from '../runner/compare/tuning/tune.ts';
import type { ProgressOutput } from '../runner/local/progress-output.ts';
import { configError } from '../src/support/errors.ts';
import { printable } from '../src/support/printable.ts';
import { tryOrNull } from '../src/support/try-or-null.ts';
import { exitStatus } from './exit-status.ts';
import {
  collect,
  parseLengths,
  parseList,
  parseMinutes,
  parsePeers,
  parseSeed,
  parseSeeds,
  parseTrials,
} from './flags.ts';
import { columns } from './output.ts';
import { targetOption } from './report.ts';
import { withScriptComponents } from './script/execute.ts';
import { takesSimulation } from './script/simulation-flags.ts';
import { reportInterruption } from './study.ts';

export interface CompareFlags extends Omit<ScriptCompareOptions, 'rivals'> {
  rival?: string[][];
  json?: boolean;
}

/** Adds the flags that both packages have. */
export function takesComparison(command: Command): Command {
  return takesSimulation(
    command
      .option('--peers <n>', 'numbers of peers to test, such as 2,4,8', collectPeers)
      .option('--links <rates>', 'link speeds to test, such as 10mbit,100mbit', collectList)
      .option('--steps <times>', 'simulated durations of a gradient step, such as 5ms,50ms', collectList)
      .option(
        '--lengths <list>',
        "lengths to run instead of searching; they replace {length} in a script's command, or a scenario's limit",
        parseLengths,
      )
      .option(
        '--baseline <command>',
        'a separate command for one machine, such as "python train.py --all-sites"',
        (text) => parseCommand('--baseline', text),
      )
      .option(
        '--rival <command>',
        'a script with its own torch.distributed code, as one more system (repeatable)',
        (text, earlier: readonly string[][] = []) => [...earlier, parseCommand('--rival', text)],
      )
      .option(
        '--set <[system:]path=value>',
        'set a scenario field; a,b,c sweeps it, and low..high tunes it (repeatable)',
        collect,
      )
      .option('--tune', "tune each strategy's own parameters, and the built-in trainer's learning rate")
      .option('--trials <n>', `trials for each system that is tuned (default: ${DEFAULT_TRIALS})`, parseTrials)
      .option('--fresh', 'train again instead of reusing finished runs')
      .option('--seed <n>', 'the first seed', parseSeed)
      .option('--seeds <n>', `seeds per system (default: until the verdict is clear, at most ${MAX_SEEDS})`, parseSeeds)
      .option(
        '--max-minutes <n>',
        `time per setting after which no seed is added (default: ${DEFAULT_MINUTES})`,
        parseMinutes,
      )
      .option(
        '--strategies <names>',
        `strategies to compare, or one-machine; a script takes ${[OWN_STRATEGY, ...Object.keys(RIVALS)].join(', ')} or a Python file (default: the scenario's and one-machine, then the built-in trainer's others)`,
        parseList,
      )
      .addOption(
        new Option('--mode <name>', 'run peers on a virtual clock, in local processes, or in network namespaces')
          .choices(['simulated', 'real', 'hosts'])
          .default('simulated'),
      )
      .addOption(targetOption().argParser(String)),
  )
    .option('--out <folder>', 'parent folder for the results', 'runs')
    .option('--json', 'print the results as JSON on standard output, and progress on standard error');
}

const EXAMPLES = `
Examples:
  murmur compare --target loss=2.1 --links 5mbit,50mbit --steps 300ms -- python train.py
  murmur compare --target loss=2.1 --strategies adaptive,ddp,diloco --tune -- python train.py --steps {length}`;

/** The command of the Python package. */
export const compareScriptCommand = takesComparison(
  new Command('compare')
    .description('measure whether your training script reaches a target faster in a swarm than on one machine')
    .usage('--target <name=value> [options] -- <command...>')
    .argument('<command...>', 'the program and its arguments, such as python train.py; no shell is used'),
)
  .addHelpText('after', EXAMPLES)
  .action(async (command: string[], flags: CompareFlags) => {
    process.exitCode = await compareScript({ command }, flags);
  });

/** Returns the exit status. */
export function compareScript(definition: ScriptScenarioDefinition, flags: CompareFlags): Promise<number> {
  const { json = false } = flags;
  return withScriptComponents(json, (components) =>
    compareAndPrint(
      { progress: components.output.stdout, interrupt: components.signal },
      scriptWorkload(components, definition, { ...flags, rivals: flags.rival }),
      json,
    ),
  );
}

/** Returns the exit status. */
export async function compareAndPrint<R extends Run>(
  components: { readonly progress: ProgressOutput; readonly interrupt: AbortSignal },
  workload: ComparedWorkload<R>,
  json: boolean,
): Promise<number> {
  const { progress } = components;
  const onFirstResult = (sections: readonly Section[], pageFile: string) =>
    progress.write(`${resultsText(sections)}\npage  ${pageFile}\n\nThe baselines follow; press Ctrl+C to skip them.\n`);
  const outcome = await runComparison({ ...components, onFirstResult }, workload, process.argv.slice(2));
  if (outcome === null) return reportInterruption();
  progress.write(`${resultsText(outcome.sections)}\npage  ${outcome.pageFile}\nkept  ${outcome.keptFolder}\n`);
  if (json) process.stdout.write(`${JSON.stringify(outcome.json)}\n`);
  return outcome.results.some(({ rows }) => rows.some(({ reached }) => reached > 0))
    ? exitStatus.reached
    : exitStatus.notReached;
}

function resultsText(sections: readonly Section[]): string {
  // A single table already shows all of its swarms.
  const sweeps = sections.length === 1 ? [] : sweepsOf(sections);
  const tables = sweeps.map(
    (sweep) => `\n${[`${sweep.name}, all settings`, ...columns(sweepTable(sweep), ['system'])].join('\n')}\n`,
  );
  return [...sections.map(sectionText), ...tables].join('');
}

function sectionText({ comparison, findings }: Section): string {
  const table = columns(tableOf(comparison, findings), ['system', TUNED_COLUMN]).map((line) => line.trimEnd());
  const warnings = findings.warnings.map((warning) => `Warning: ${printable(warning)}`);
  return `\n${[comparison.title, ...table, '', findings.verdict, '', ...warnings, ...findings.notes].join('\n')}\n`;
}

function collectPeers(text: string, earlier: readonly number[] = []): number[] {
  return [...earlier, ...parseList(text).map(parsePeers)];
}

function collectList(text: string, earlier: readonly string[] = []): string[] {
  return [...earlier, ...parseList(text)];
}

function parseCommand(flag: string, text: string): string[] {
  const words = tryOrNull(() => split(text));
  if (words !== null) return words;
  throw configError(flag, 'has an unclosed quote or escape', 'write it as in a shell');
}
