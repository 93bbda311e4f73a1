/**
 * Runs the microbenchmarks, which takes about two minutes. Each result is a ratio to a baseline measured in the same
 * run, so it is comparable across machines.
 *
 * Usage: npm run bench [-- --json]
 */
import { useKernelThreads } from '../../trainer/compute/kernel-set.ts';
import { codecRows, entropyRows } from './codec.ts';
import { goodputRows } from './goodput.ts';
import { nativeRows } from './native.ts';
import { printJson, printTable, type Row } from './report.ts';
import { stockRows } from './stock.ts';
import { tensorCoderRows } from './tensor-coders.ts';
import { compareWithTorch } from './torch.ts';

// All baselines are single-threaded.
useKernelThreads(1);
const rows: Row[] = [];
for (const part of [codecRows, entropyRows, tensorCoderRows, goodputRows, stockRows, nativeRows]) {
  const more = await part();
  printTable(more);
  rows.push(...more);
}
const { rows: besideTorch, ratios: stepOverTorch } = await compareWithTorch();
printTable(besideTorch);
if (process.argv.includes('--json')) printJson(rows, { stepOverTorch });
process.exit(0);
