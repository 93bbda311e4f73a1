/**
 * Every figure of the bench as a ratio to something measured in the same run, so that it says as much on a slow or busy
 * machine: `npm run bench`, and `npm run bench -- --json` for one line of JSON behind the table. About two minutes.
 */
import '../../src/support/polyfill.ts';
import { useKernelThreads } from '../../src/compute/kernel-set.ts';
import { codecRows, entropyRows } from './codec.ts';
import { goodputRows } from './goodput.ts';
import { nativeRows } from './native.ts';
import { printJson, printTable, type Row } from './report.ts';
import { stockRows } from './stock.ts';
import { tensorCoderRows } from './tensor-coders.ts';
import { compareWithTorch } from './torch.ts';

// Whatever it is compared with has one.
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
