import type { CompressionComparison } from '../../runner/compare/compression.ts';
import { compressionTable } from '../../runner/compare/compression-table.ts';
import { formatBytes, formatPercent } from '../../src/support/format.ts';
import { type Benchmark, TABLES_PAGE } from './benchmark.ts';
import { markdownTable } from './blocks.ts';

const quick = (model: string, folder: string) => `compare-compression ${model} --quick --set data.path=${folder}`;

const models = [
  { title: 'LeNet-300-100 on MNIST', command: quick('lenet-300-100', 'DIR'), goal: '10kB' },
  { title: 'LeNet-5 on MNIST', command: quick('lenet-5', 'DIR'), goal: '8kB' },
  { title: 'A small CNN on CIFAR-10', command: quick('cifar10-cnn', 'CIFAR'), goal: '35kB' },
  {
    title: '`gpt-char` on Tiny Shakespeare',
    command: `${quick('gpt-char', 'TEXT')} --set limits.samples=6000 --set exchange.localSteps=8`,
    goal: '150kB',
  },
];
const tables = [
  ...models,
  {
    title: 'ResNet-8 on CIFAR-10',
    command: `${quick('cifar10-cnn', 'CIFAR')} --set model=resnet-8 --set limits.samples=20000 --set data.test=2000 \\
  --methods layer-adaptive,batch-norm-scales`,
  },
];
const SIZE_GOAL_METHODS = ['layer-adaptive+k-means', 'optimal-brain-damage+clip-q'];

export const compressionBenchmarks: readonly Benchmark[] = [
  {
    name: 'compression',
    page: TABLES_PAGE,
    minutes: 65,
    commands: tables.map(({ command }) => command),
    format: async (results) =>
      results.map((result, at) => formatMethods(tables[at]!.title, result as CompressionComparison)).join('\n\n'),
  },
  {
    name: 'compression-goal',
    page: TABLES_PAGE,
    minutes: 8,
    commands: models.map(
      ({ command, goal }) => `${command} --set compression.goal=${goal} --methods ${SIZE_GOAL_METHODS}`,
    ),
    format: async (results) => formatSizes(results as readonly CompressionComparison[]),
  },
];

function formatMethods(title: string, result: CompressionComparison): string {
  const { caption, rows, notes } = compressionTable(result);
  const marked = rows.map((row, at) => (at === 0 ? row : row.with(0, `\`${row[0]}\``)));
  return [`### ${title}`, caption, markdownTable(marked), notes.map((note) => `- ${note}`).join('\n')]
    .join('\n\n')
    .trimEnd();
}

/** Formats a table with one row per model and one column per method. */
function formatSizes(results: readonly CompressionComparison[]): string {
  const rows = results.map(({ network, methods }) => [
    `\`${network}\``,
    ...SIZE_GOAL_METHODS.map((name) => {
      const made = methods.find((method) => method.name === name);
      return made
        ? `${formatBytes(made.bytes)}, ${formatPercent(made.accuracy)}, ${made.loss?.toFixed(3)}`
        : 'diverged';
    }),
  ]);
  return markdownTable([['size, accuracy, loss', ...SIZE_GOAL_METHODS.map((name) => `\`${name}\``)], ...rows]);
}
