import { allEntries } from './dense.ts';
import { PartitionPublisher } from './partition-publisher.ts';
import type { Strategy } from './strategy.ts';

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
