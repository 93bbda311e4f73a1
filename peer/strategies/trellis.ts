import { ROTATED_SIGNS } from '../../src/codecs/rotated-signs.ts';
import { MAX_PER_BIT } from '../../src/codecs/trellis.ts';
import { placedSignBits } from '../../src/entropy-coding/entropy.ts';
import type { Strategy } from '../exchange/strategy.ts';
import { partial, topKEntries } from './partial.ts';
import { PartitionPublisher } from './partition-publisher.ts';

/** As `partial`, but each update is a rough picture of all entries, in as many bytes as the largest of them would take. */
export const trellis: Strategy = {
  ...partial,
  createPublisher: (components) => {
    const { replica, entries } = components;
    const { layout } = components.config;
    const largest = topKEntries(components);
    return new PartitionPublisher(components, async (part) => {
      const { range, density, mask } = part;
      const entriesPerBit = 1 / (density * placedSignBits(density));
      // A picture of all would move pruned entries, is worse than exact ones where there are bits for those, and has a least size.
      if (mask !== null || entriesPerBit < 1 || entriesPerBit > MAX_PER_BIT) return largest(part);
      const context = { layout, range, unit: replica.unit };
      return { code: ROTATED_SIGNS, ...(await entries.picture(Math.round(entriesPerBit), context)) };
    });
  },
};
