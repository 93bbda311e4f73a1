import type { Strategy } from '../exchange/strategy.ts';
import { mixingBy } from './mixing/mixing.ts';
import { none } from './none.ts';

/** DivShare: fragments of a model go to some others each, which take the mean of what has come (docs/comparison.md). */
export const divShare: Strategy = {
  ...none,
  fixed: { localSteps: 16, topology: 'direct' },
  createCoordinator: mixingBy('fragments'),
};
