import '../src/system/polyfill.ts';
import { mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { MANUAL_PAGE } from './benchmark.ts';
import { benchmarks } from './benchmarks.ts';
import { fillBlock, NOT_MEASURED } from './blocks.ts';
import { datasetPath, findDataset } from './local-datasets.ts';
import { WORKLOAD_TITLES } from './speed-up/results.ts';
import { workloads } from './suite/workloads.ts';

/** Runs the benchmarks and writes their results into the docs. The README in this folder describes the flags. */

const { values, positionals } = parseArgs({
  options: {
    data: { type: 'string', default: findDataset('mnist') },
    // Only unpacked batches can be read.
    cifar: { type: 'string', default: findDataset('cifar10/test_batch.bin') && datasetPath('cifar10') },
    text: { type: 'string', default: findDataset('text/tinyshakespeare-input.txt') },
    out: { type: 'string', default: 'runs/benchmarks' },
    workloads: { type: 'string' },
    seeds: { type: 'string' },
    links: { type: 'string' },
    cached: { type: 'boolean', default: false },
  },
  allowPositionals: true,
});
const selection = {
  workloads: values.workloads?.split(','),
  seeds: values.seeds?.split(',').map((seed) => positiveNumber('--seeds', seed)),
  links: values.links?.split(',').map((link) => positiveNumber('--links', link)),
};
checkNames('benchmark', positionals, benchmarks);
checkNames('workload', selection.workloads ?? [], [
  ...workloads,
  ...Object.keys(WORKLOAD_TITLES).map((name) => ({ name })),
]);
const options = {
  datasets: { mnist: values.data, cifar: values.cifar, text: values.text },
  python: process.env['MURMUR_PYTHON'] || 'python3',
  selection,
  cachedOnly: values.cached,
};
for (const { name, page = MANUAL_PAGE, minutes, isOptional, run } of benchmarks) {
  if (positionals.length > 0 ? !positionals.includes(name) : isOptional) continue;
  console.log(`\n${name}: about ${minutes} minutes on two cores if nothing is cached`);
  const out = resolve(join(values.out, name));
  await mkdir(out, { recursive: true });
  const markdown = await run({ ...options, out });
  console.log(`\n${markdown}`);
  if (page !== null && markdown !== NOT_MEASURED) await fillBlock(page, name, markdown);
}

function checkNames(noun: string, given: readonly string[], known: readonly { readonly name: string }[]): void {
  const names = [...new Set(known.map(({ name }) => name))];
  const unknown = given.filter((name) => !names.includes(name));
  if (unknown.length > 0) exitWithUsageError(`unknown ${noun} ${unknown.join(', ')}; choose from ${names.join(', ')}`);
}

function positiveNumber(flag: string, text: string): number {
  if (!(Number(text) > 0)) exitWithUsageError(`${flag} expects a positive number, but got "${text}"`);
  return Number(text);
}

function exitWithUsageError(message: string): never {
  console.error(message);
  process.exit(2);
}
