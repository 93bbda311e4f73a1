import type { Strategy } from '../learner/strategy.ts';
import { PartitionPublisher } from '../replica/publishing/partition-publisher.ts';
import { atPlannedRate } from '../replica/publishing/rate-codec.ts';
import { partial } from './partial.ts';

/**
 * The default strategy. Each peer measures its link and publishes as much as it carries: every entry after every step on
 * a fast link, and the top-k of each tensor after several steps on a slow one.
 */
export const adaptive: Strategy = {
  isShared: true,
  isAdjustable: true,
  fixed: { control: 'auto', partitions: 1, warmup: [], staleness: 8 },
  lookahead: 'in-flight',
  hasDenseCodec: true,
  settings: partial.settings,
  createPublisher: (components) => new PartitionPublisher(components, atPlannedRate(components)),
};
