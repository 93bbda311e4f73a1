import type { Strategy } from '../exchange/strategy.ts';
import { partial } from '../strategies/partial.ts';

/** SparseLoCo: many local steps from a common start, then the largest entries of what they gave, in step (docs/comparison.md). */
export const sparseLoCo: Strategy = {
  ...partial,
  isAdjustable: false,
  fixed: {
    control: 'fixed',
    localSteps: 30,
    partitions: 1,
    density: 64 / 4096,
    warmup: [],
    // With updates that are there before the next round, that is a start from S.
    lookahead: 'recent',
    contribution: 'mean',
    staleness: 1,
  },
};
