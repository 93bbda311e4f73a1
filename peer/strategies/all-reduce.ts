import { denseInt32Code } from '../../src/compression/updates/dense-int32.ts';
import { reducingBy } from '../exchange/sum-feeds.ts';
import { allEntries, dense } from './dense.ts';
import { PartitionPublisher } from './partition-publisher.ts';
import type { Strategy } from './strategy.ts';

/** Synchronous training as PyTorch's DistributedDataParallel has it: the mean of all gradients after every step (docs/comparison.md). */
export const allReduce: Strategy = {
  ...dense,
  isCollective: true,
  createCoordinator: reducingBy('ring'),
  learnsAs: 'all-reduce',
  fixed: { ...dense.fixed, topology: 'direct' },
  // In the integers that are added up.
  createPublisher: (components) => new PartitionPublisher(components, allEntries(components, denseInt32Code)),
};
