import { mixingBy } from '../exchange/mixing/mixing.ts';
import { none } from './none.ts';
import type { Strategy } from './strategy.ts';

/** DivShare: fragments of a model go to some others each, which take the mean of what has come (docs/comparison.md). */
export const divShare: Strategy = {
  ...none,
  fixed: { localSteps: 16, topology: 'direct' },
  createCoordinator: mixingBy('fragments'),
};
