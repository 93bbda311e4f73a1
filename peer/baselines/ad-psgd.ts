import type { Strategy } from '../exchange/strategy.ts';
import { mixingBy } from './mixing/mixing.ts';
import { none } from './none.ts';

/** Asynchronous decentralized SGD: after its steps a peer takes the mean of its model and of one other's (docs/comparison.md). */
export const adPsgd: Strategy = {
  ...none,
  fixed: { localSteps: 1, topology: 'direct' },
  createCoordinator: mixingBy('pairs'),
};
