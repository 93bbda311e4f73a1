import type { Strategy } from '../exchange/strategy.ts';
import { PartitionPublisher } from '../strategies/partition-publisher.ts';
import { allEntries } from './dense.ts';

/** Partial gradient exchange as Ako has it: after every step, one partition of what has gathered since its last turn, whole (docs/comparison.md). */
export const ako: Strategy = {
  isShared: true,
  isAdjustable: false,
  fixed: { control: 'fixed', localSteps: 1, density: 1, warmup: [], lookahead: 1 },
  settings:
    ({ exchange }) =>
    () => ({ localSteps: 1, partitions: exchange.partitions, density: 1 }),
  createPublisher: (components) => new PartitionPublisher(components, allEntries(components)),
};
