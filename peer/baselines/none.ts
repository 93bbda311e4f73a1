import type { Strategy } from '../exchange/strategy.ts';
import { PartitionPublisher } from '../strategies/partition-publisher.ts';
import { allEntries } from './dense.ts';

/** The control that shares nothing: each peer publishes to itself alone, so that its S is its own model. */
export const none: Strategy = {
  isShared: false,
  isAdjustable: false,
  fixed: {},
  settings:
    ({ exchange }) =>
    () => ({ localSteps: exchange.localSteps, partitions: 1, density: 1 }),
  lookahead: 1,
  createPublisher: (components) => new PartitionPublisher(components, allEntries(components)),
};
