import { join } from 'node:path';
import { Command } from 'commander';
import { lookUpRegistered } from '../src/support/registered.ts';
import { compareCompression } from '../trainer/compare/compression.ts';
import { requireSuited, suitedMethods } from '../trainer/compare/compression-methods.ts';
import { compressionTable } from '../trainer/compare/compression-table.ts';
import type { ScenarioComponents } from '../trainer/run/run-scenario.ts';
import { scenarioOf } from '../trainer/run/scenario-of.ts';
import { exitStatus } from './exit-status.ts';
import { collect, parseList } from './flags.ts';
import { columns } from './output.ts';
import { saveOutput } from './save-output.ts';
import { runStudy } from './study.ts';

interface CompressionFlags {
  methods?: string[];
  quick?: boolean;
  set?: string[];
  out: string;
  json?: boolean;
}

/** The models that have a pruning scenario, with the overrides that make a comparison fair. */
const scenarios = new Map<string, readonly string[]>([
  ['lenet-300-100', []],
  // The scenario's own density is tuned for one method.
  ['lenet-5', ['compression.density=0.02']],
  ['cifar10-cnn', []],
  // The scenario does not prune, so all pruners would give the same result.
  ['gpt-char', ['compression.density=0.5', 'compression.levels=8']],
]);
/** `--quick` divides the number of training samples by this factor. */
const QUICKER = 8;

export const compareCompressionCommand = new Command('compare-compression')
  .description('compare pruning and quantization methods on a built-in model')
  .argument('<model>', `one of ${[...scenarios.keys()].join(', ')}`)
  .option(
    '--methods <names>',
    'methods to compare, such as global,ternary,global+ternary (default: all that apply)',
    parseMethods,
  )
  .option('--quick', 'train on an eighth of the samples for a rough result')
  .option('--set <path=value>', 'override a scenario field, such as data.path=FOLDER (repeatable)', collect)
  .option('--out <folder>', 'parent folder for the results', 'runs')
  .option('--json', 'print the results as JSON on standard output, and progress on standard error')
  .action(async (network: string, flags: CompressionFlags) => {
    process.exitCode = await runStudy(flags.json, (components) => compareMethods(components, network, flags));
  });

function parseMethods(text: string): string[] {
  return [...new Set(parseList(text))];
}

async function compareMethods(
  components: ScenarioComponents,
  network: string,
  { methods: chosen, quick, set = [], out, json }: CompressionFlags,
): Promise<number> {
  const changed = lookUpRegistered(scenarios, network, 'model');
  const name = `pruned-${network}`;
  const { samples } = (await scenarioOf(name, {})).limits;
  const shorter = quick ? [`limits.samples=${Math.round(samples / QUICKER)}`] : [];
  const scenario = await scenarioOf(name, { set: [...changed, ...shorter, ...set] });
  for (const method of chosen ?? []) await requireSuited(scenario, method, process.cwd());
  const methods = chosen ?? (await suitedMethods(scenario, process.cwd()));
  const folder = join(out, `compression-${network}`);
  const result = await compareCompression(components, { network, scenario, methods, folder });
  await saveOutput([[join(folder, 'compression.json'), Buffer.from(`${JSON.stringify(result, null, 2)}\n`)]]);
  const { caption, rows, notes } = compressionTable(result);
  components.progress.write(['', `${network}. ${caption}`, ...columns(rows, ['method']), ...notes, ''].join('\n'));
  if (json) process.stdout.write(`${JSON.stringify(result)}\n`);
  return exitStatus.reached;
}
