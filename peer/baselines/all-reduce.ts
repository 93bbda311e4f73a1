import { denseInt32Code } from '../../src/codecs/dense-int32.ts';
import type { Strategy } from '../exchange/strategy.ts';
import { PartitionPublisher } from '../strategies/partition-publisher.ts';
import { reducingBy } from './collective.ts';
import { allEntries, dense } from './dense.ts';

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
