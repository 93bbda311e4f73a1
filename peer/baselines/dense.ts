import { denseFp32Code } from '../../src/codecs/dense-fp32.ts';
import type { UpdateCode } from '../../src/codecs/update-code.ts';
import type { Strategy } from '../exchange/strategy.ts';
import type { PublisherComponents } from '../replica/publisher.ts';
import { type PartCoder, PartitionPublisher } from '../strategies/partition-publisher.ts';

/** The control that pays for everything: every step, whole and in float32, from every peer to every peer, all in step. */
export const dense: Strategy = {
  isShared: true,
  isAdjustable: false,
  fixed: { control: 'fixed', localSteps: 1, partitions: 1, density: 1, warmup: [], staleness: 1 },
  settings: () => () => ({ localSteps: 1, partitions: 1, density: 1 }),
  lookahead: 1,
  createPublisher: (components) => new PartitionPublisher(components, allEntries(components)),
};

/** All entries of a partition. */
export function allEntries(
  { config: { layout }, replica, entries }: PublisherComponents,
  code: UpdateCode = denseFp32Code,
): PartCoder {
  return async ({ range }) => {
    await entries.whole(range);
    const { residual, unit } = replica;
    return { code: code.id, ...code.encode(residual, null, { layout, range, unit }) };
  };
}
