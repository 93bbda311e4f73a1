import { denseFp32Codec } from '../../../src/codecs/dense.ts';
import type { UpdateCodec } from '../../../src/codecs/update-codec.ts';
import { type PartEncoder, PartitionPublisher } from '../../replica/publishing/partition-publisher.ts';
import type { PublisherComponents } from '../../replica/publishing/publisher.ts';
import type { Strategy } from '../strategy.ts';
import { AssumedSwarmClock, withoutUpdates } from './isolation.ts';

/** Synchronous SGD without compression: every peer sends every step to every other peer in float32. */
export const dense: Strategy = {
  isShared: true,
  isAdjustable: false,
  fixed: { control: 'fixed', localSteps: 1, partitions: 1, density: 1, warmup: [], staleness: 1 },
  settings: () => () => ({ localSteps: 1, partitions: 1, density: 1 }),
  lookahead: 1,
  createPublisher: (components) => new PartitionPublisher(components, allEntries(components)),
};

/** Encodes every entry of a partition. */
export function allEntries(
  { config: { layout }, replica }: PublisherComponents,
  code: UpdateCodec = denseFp32Codec,
): PartEncoder {
  return async ({ range }) => {
    const { residual, unit } = replica;
    return { code: code.id, ...code.encode(residual, null, { layout, range, unit }) };
  };
}

/** Ako: after every step, a peer sends one whole partition of its accumulated steps. */
export const ako: Strategy = {
  isShared: true,
  isAdjustable: false,
  fixed: { control: 'fixed', localSteps: 1, density: 1, warmup: [], lookahead: 1 },
  settings:
    ({ exchange }) =>
    () => ({ localSteps: 1, partitions: exchange.partitions, density: 1 }),
  createPublisher: (components) => new PartitionPublisher(components, allEntries(components)),
};

/** No communication: each peer applies only its own updates, and so trains its own model. */
export const none: Strategy = {
  isShared: false,
  isIsolated: true,
  createCoordinator: withoutUpdates,
  createSwarmClock: (members, config) => new AssumedSwarmClock(members, config),
  isAdjustable: false,
  fixed: {},
  settings:
    ({ exchange }) =>
    () => ({ localSteps: exchange.localSteps, partitions: 1, density: 1 }),
  lookahead: 1,
  createPublisher: (components) => new PartitionPublisher(components, allEntries(components)),
};
