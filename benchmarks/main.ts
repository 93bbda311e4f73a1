import { mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { benchmarks } from './benchmarks.ts';
import { fillBlock, NOT_MEASURED } from './blocks.ts';
import { datasetPath, findDataset } from './local-datasets.ts';
import { WORKLOAD_TITLES } from './speed-up/results.ts';

/** Runs the benchmarks and writes their results into the docs. The README in this folder describes the flags. */

const { values, positionals } = parseArgs({
  options: {
    data: { type: 'string', default: findDataset('mnist') },
    // Only unpacked batches can be read.
    cifar: { type: 'string', default: findDataset('cifar10/test_batch.bin') && datasetPath('cifar10') },
    text: { type: 'string', default: findDataset('text/tinyshakespeare-input.txt') },
    out: { type: 'string', default: 'runs/benchmarks' },
    workloads: { type: 'string' },
    cached: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
const workloads = values.workloads?.split(',');
checkNames(
  'benchmark',
  positionals,
  benchmarks.map(({ name }) => name),
);
checkNames('workload', workloads ?? [], Object.keys(WORKLOAD_TITLES));
const options = {
  datasets: { mnist: values.data, cifar: values.cifar, text: values.text },
  python: process.env['MURMUR_PYTHON'] || 'python3',
  workloads,
  cachedOnly: values.cached,
};
for (const { name, page, minutes, isOptional, run } of benchmarks) {
  if (positionals.length > 0 ? !positionals.includes(name) : isOptional) continue;
  console.log(`\n${name}: about ${minutes} minutes on two cores if nothing is cached`);
  const out = resolve(join(values.out, name));
  await mkdir(out, { recursive: true });
  const markdown = await run({ ...options, out });
  console.log(`\n${markdown}`);
  if (page !== undefined && markdown !== NOT_MEASURED) await fillBlock(page, name, markdown);
}

function checkNames(noun: string, given: readonly string[], known: readonly string[]): void {
  const unknown = given.filter((name) => !known.includes(name));
  if (unknown.length === 0) return;
  console.error(`unknown ${noun} ${unknown.join(', ')}; choose from ${known.join(', ')}`);
  process.exit(2);
}
