import { Command } from 'commander';
import { formatCount, formatList, formatQuantity } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import { countProgress } from '../src/support/progress.ts';
import { dataCacheFolder } from '../src/system/cache-folder.ts';
import { nodeDisk } from '../src/system/disk.ts';
import { type DataSourceName, dataSourceOf } from '../trainer/data/data-sources.ts';
import { type Dataset, sampleSize } from '../trainer/data/dataset.ts';
import { firstReadable, kindsAt, loadDataset } from '../trainer/data/load.ts';
import { resolveScenario, type ScenarioDefinition } from '../trainer/resolver/define-scenario.ts';
import { applyOverrides, parseOverride } from '../trainer/resolver/overrides.ts';
import type { TaskName } from '../trainer/tasks/task.ts';
import { type Overview, overviewOf } from './data/overview.ts';
import { collect } from './flags.ts';

export const dataCommand = new Command('data')
  .description('show how your data will be read: samples, shapes, classes and columns')
  .argument('<path>', 'a folder or a file')
  .option('--set <path=value>', 'set a scenario field, such as data.kind=table (repeatable)', collect)
  .option('--check', 'read every sample to find broken ones')
  .option('--json', 'print the overview as JSON')
  .action(async (path: string, flags: { set?: string[]; check?: boolean; json?: boolean }) => {
    const overrides = (flags.set ?? []).map(parseOverride);
    const given = overrides.findLast(({ path }) => path.join('.') === 'data.kind');
    const kinds = given === undefined ? await kindsAt(path, nodeDisk, 'path') : [String(given.value)];
    const dataset = await firstReadable(kinds, (kind) => {
      const { data, seed, task } = resolveScenario(applyOverrides(anyScenario(kind, path), overrides));
      return loadDataset({ ...data, path: [data.path].flat()[0] ?? null, task: task.name ?? undefined }, seed, {
        disk: nodeDisk,
        cacheFolder: dataCacheFolder(),
      });
    });
    if (flags.check) readAll(dataset);
    const overview = overviewOf(dataset);
    process.stdout.write(flags.json ? `${JSON.stringify(overview)}\n` : `${linesOf(path, overview).join('\n')}\n`);
  });

/** This many large photos take about a second to decode. */
const CHECKED_AT_ONCE = 4;

function readAll(dataset: Dataset): void {
  const sample = new Float32Array(sampleSize(dataset));
  using progress = countProgress('checking the samples', 'sample', dataset.train.count + dataset.test.count);
  for (const split of [dataset.train, dataset.test]) {
    for (let first = 0; first < split.count; first += CHECKED_AT_ONCE) {
      const end = Math.min(first + CHECKED_AT_ONCE, split.count);
      for (let index = first; index < end; index++) split.read(index, sample, 0);
      progress.advance(end - first);
    }
  }
}

/** Returns a placeholder scenario for `path`. Only its data section is used. */
function anyScenario(kind: string, path: string): ScenarioDefinition {
  const data = { kind: kind as DataSourceName, path: dataSourceOf(kind).files === null ? null : path };
  return { name: 'data', model: 'mlp-100', data, limits: { samples: 1 } };
}

/** Describes each task's target. */
const learned: Readonly<Record<TaskName, string>> = {
  classification: 'one class per sample',
  labels: 'any number of labels per sample',
  'next-token': 'the next token',
  regression: 'numeric values',
};

function linesOf(path: string, overview: Overview): string[] {
  const { kind, task, samples, shape, classes, scaling, digest, notes, warnings, columns, first } = overview;
  const rows = [
    ['samples', `${formatCount(samples.train)} for training, ${formatCount(samples.test)} for testing`],
    ['shape', shape.join(' x ')],
    ['scaling', scaling],
    ['target', learned[task]],
    ...(classes === null ? [] : [['classes', classesText(classes)]]),
    ...(digest === null ? [] : [['digest', digest]]),
  ];
  return [
    `${path} is read as data.kind=${kind}`,
    '',
    ...rows.map(([name, text]) => `${name!.padEnd(8)} ${text}`),
    ...notes.map((note) => `note     ${note}`),
    ...warnings.map((warning) => `warning  ${warning}`),
    '',
    ...(columns === null ? [] : [...columnLines(columns), '']),
    ...sampleLines(first),
  ].map(printable);
}

/** The text output lists this many columns. The JSON output lists all. */
const MAX_COLUMNS_SHOWN = 200;
/** Longer names do not widen the table. */
const MAX_NAME_WIDTH = 32;

function columnLines(columns: NonNullable<Overview['columns']>): string[] {
  const shown = columns.filter(({ role }, at) => at < MAX_COLUMNS_SHOWN || role === 'target');
  const rows = [
    { name: 'column', type: 'type', role: 'role', inputs: 'inputs', detail: '' },
    ...shown.map((column) => ({ ...column, name: printable(column.name), inputs: String(column.inputs || '') })),
  ];
  const width = Math.min(MAX_NAME_WIDTH, Math.max(...rows.map(({ name }) => name.length)));
  const hidden = columns.length - shown.length;
  return [
    ...rows.map(({ name, type, role, inputs, detail }) =>
      [name.padEnd(width), type.padEnd(8), role.padEnd(7), inputs.padStart(6), detail].join('  ').trimEnd(),
    ),
    ...(hidden > 0 ? [`${formatQuantity(hidden, 'more column')}; --json lists all`] : []),
    'To change a column, use --set data.columns.NAME=number, category or drop, or data.columns in a scenario.',
  ];
}

/** Longer lists of classes are abbreviated. */
const MAX_CLASSES = 12;

function classesText(classes: NonNullable<Overview['classes']>): string {
  const texts = classes.map(({ name, train }) => `${name} (${formatCount(train)})`);
  return `${classes.length}: ${texts.length <= MAX_CLASSES ? texts.join(', ') : formatList(texts)}`;
}

/** Lays out images side by side, and other samples one per line. */
function sampleLines(first: Overview['first']): string[] {
  const height = Math.max(...first.map(({ lines }) => lines.length));
  if (height === 1) return first.map(({ target, lines }) => (target === '' ? lines[0]! : `${target}: ${lines[0]}`));
  const columns = first.map(({ target, lines }) => [target, ...lines]);
  const width = columns[0]![1]!.length;
  return Array.from({ length: height + 1 }, (_, row) =>
    columns
      .map((lines) => lines[row]!.slice(0, width).padEnd(width))
      .join('  ')
      .trimEnd(),
  );
}
