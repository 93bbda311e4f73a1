import type { Strategy } from '../exchange/strategy.ts';
import { mixingBy } from './mixing/mixing.ts';
import { none } from './none.ts';

/** A parameter server that waits for nobody, and adds all that comes alike (docs/comparison.md). */
export const conSgd: Strategy = {
  ...none,
  fixed: { localSteps: 1, topology: 'direct' },
  createCoordinator: mixingBy('server'),
  addsUp: true,
};

/** The same, where what is late counts for less (docs/comparison.md). */
export const dynSgd: Strategy = { ...conSgd, createCoordinator: mixingBy('server-by-age') };
