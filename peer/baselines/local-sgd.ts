import type { Strategy } from '../exchange/strategy.ts';
import { allReduce } from './all-reduce.ts';

/** Local SGD: each trains alone for some steps, and then all take the mean of their models (docs/comparison.md). */
export const localSgd: Strategy = {
  ...allReduce,
  learnsAs: 'local-sgd',
  fixed: { ...allReduce.fixed, localSteps: 16 },
  settings:
    ({ exchange }) =>
    () => ({ localSteps: exchange.localSteps, partitions: 1, density: 1 }),
  // Steps are entered as shares of the mean: alone each peer goes as far as it would by itself.
  lookahead: 'recent',
};
