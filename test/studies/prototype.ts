import '../../src/support/polyfill.ts';
import { parseArgs } from 'node:util';
import { findDataset } from '../benchmarks/local-datasets.ts';
import { accuracyOfCell } from './mnist-cell.ts';

/**
 * Runs the setting used to compare with the NumPy prototype: 4 peers, 4 local steps, 4 partitions, lookahead 2 and
 * 2,000 steps.
 *
 * Usage: npm run study:prototype -- --data FOLDER [--seeds 3]
 */
const { values } = parseArgs({
  options: { data: { type: 'string', default: findDataset('mnist') }, seeds: { type: 'string', default: '3' } },
});
const accuracies: number[] = [];
for (let seed = 0; seed < Number(values.seeds); seed++) {
  const setting = { peers: 4, localSteps: 4, partitions: 4, delayRounds: 1, steps: 2000, labelsPerPeer: null };
  accuracies.push(100 * (await accuracyOfCell({ ...setting, lookahead: 2, seed }, values.data ?? '')));
  console.log(`seed ${seed}: ${accuracies.at(-1)!.toFixed(2)} %`);
}
console.log(`mean ${(accuracies.reduce((sum, accuracy) => sum + accuracy) / accuracies.length).toFixed(2)} %`);
