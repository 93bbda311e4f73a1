import type { CompressionComparison } from '../../runner/compare/compression.ts';
import { compressionTable } from '../../runner/compare/compression-table.ts';
import { formatBytes, formatShare } from '../../src/support/format.ts';
import type { Benchmark } from './benchmark.ts';
import { tableOf } from './blocks.ts';

const PAGE = 'docs/compression.md';
const quick = (network: string, folder: string) => `compare-compression ${network} --quick --set data.path=${folder}`;

const networks = [
  { title: 'LeNet-300-100 on MNIST', command: quick('lenet-300-100', 'DIR'), goal: '10kB' },
  { title: 'LeNet-5 on MNIST', command: quick('lenet-5', 'DIR'), goal: '8kB' },
  { title: 'A convolutional network on CIFAR-10', command: quick('cifar10-cnn', 'CIFAR'), goal: '35kB' },
  {
    title: 'The transformer on Tiny Shakespeare',
    command: `${quick('gpt-char', 'TEXT')} --set limits.samples=6000 --set exchange.localSteps=8`,
    goal: '150kB',
  },
];
const tables = [
  ...networks,
  {
    title: 'ResNet-8 on CIFAR-10, which has batch norms',
    command: `${quick('cifar10-cnn', 'CIFAR')} --set model=resnet-8 --set limits.samples=20000 --set data.test=2000 \\
  --methods layer-adaptive,batch-norm-scales`,
  },
];
const FOR_A_SIZE = ['layer-adaptive+k-means', 'optimal-brain-damage+clip-q'];

export const compressionBenchmarks: readonly Benchmark[] = [
  {
    name: 'compression',
    page: PAGE,
    minutes: 65,
    commands: tables.map(({ command }) => command),
    tell: async (results) =>
      results.map((result, at) => tellMethods(tables[at]!.title, result as CompressionComparison)).join('\n\n'),
  },
  {
    name: 'compression-goal',
    page: PAGE,
    minutes: 8,
    commands: networks.map(({ command, goal }) => `${command} --set compression.goal=${goal} --methods ${FOR_A_SIZE}`),
    tell: async (results) => tellSizes(results as readonly CompressionComparison[]),
  },
];

function tellMethods(title: string, result: CompressionComparison): string {
  const { caption, rows, notes } = compressionTable(result);
  const marked = rows.map((row, at) => (at === 0 ? row : row.with(0, `\`${row[0]}\``)));
  return [`### ${title}`, caption, tableOf(marked), notes.map((note) => `- ${note}`).join('\n')].join('\n\n').trimEnd();
}

/** A row for each network, and a column for each method. */
function tellSizes(results: readonly CompressionComparison[]): string {
  const rows = results.map(({ network, methods }) => [
    `\`${network}\``,
    ...FOR_A_SIZE.map((name) => {
      const made = methods.find((method) => method.name === name);
      return made ? `${formatBytes(made.bytes)}, ${formatShare(made.accuracy)}, ${made.loss?.toFixed(3)}` : 'diverged';
    }),
  ]);
  return tableOf([['file, accuracy, loss', ...FOR_A_SIZE.map((name) => `\`${name}\``)], ...rows]);
}
