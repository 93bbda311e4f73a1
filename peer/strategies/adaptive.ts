import type { PlannedStrategy } from './strategy.ts';

/** The default strategy: the exchange of peer/sync, whose rounds are planned from the measured link. */
export const adaptive: PlannedStrategy = {
  isPlanned: true,
  isShared: true,
  allowsUntrusted: true,
  settable: [],
  // Released manifests have these values, which are part of their digests.
  fixed: { control: 'auto', partitions: 1, warmup: [], staleness: 8 },
};
