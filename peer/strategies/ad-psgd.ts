import { mixingBy } from '../exchange/mixing/mixing.ts';
import { none } from './none.ts';
import type { Strategy } from './strategy.ts';

/** Asynchronous decentralised SGD: after its steps a peer takes the mean of its model and of one other's (docs/comparison.md). */
export const adPsgd: Strategy = {
  ...none,
  fixed: { localSteps: 1, topology: 'direct' },
  createCoordinator: mixingBy('pairs'),
};
