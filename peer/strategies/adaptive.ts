import { encodeAtRate, MAX_SPARSE_RATE } from '../../src/codecs/rate-encoder.ts';
import type { Strategy } from '../exchange/strategy.ts';
import { partial } from './partial.ts';
import { PartitionPublisher } from './partition-publisher.ts';

/**
 * The default strategy. Each peer measures its link and publishes as much as it carries: every entry after every step on
 * a fast link, and the top-k of each tensor after several steps on a slow one.
 */
export const adaptive: Strategy = {
  isShared: true,
  isAdjustable: true,
  isAdaptive: true,
  fixed: { control: 'auto', partitions: 1, warmup: [], staleness: 8 },
  lookahead: 'in-flight',
  settings: partial.settings,
  createPublisher: (components) => {
    const { config, replica, entries } = components;
    return new PartitionPublisher(components, ({ range, rate = MAX_SPARSE_RATE, mask }) => {
      const context = { layout: config.layout, range, unit: replica.unit };
      // Top-k selection skips pruned weights, but a dense update would not.
      const usable = mask === null ? rate : Math.min(rate, MAX_SPARSE_RATE);
      return encodeAtRate(replica.residual, usable, context, (slice, wanted) => entries.topK(slice, wanted, mask));
    });
  },
};
