import type { PlannedStrategy } from './strategy.ts';

/** The default strategy: the exchange of peer/sync, whose rounds are planned from the measured link. */
export const adaptive: PlannedStrategy = {
  isPlanned: true,
  isShared: true,
  allowsUntrusted: true,
  settable: [],
  fixed: { partitions: 1 },
};
