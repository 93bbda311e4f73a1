import { partial } from './partial.ts';
import type { Strategy } from './strategy.ts';

/** The default strategy. `control: 'auto'` selects the exchange of peer/sync. The other fields only keep manifest digests stable. */
export const adaptive: Strategy = { ...partial, fixed: { control: 'auto', partitions: 1, warmup: [], staleness: 8 } };
