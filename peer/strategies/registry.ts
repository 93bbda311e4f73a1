import type { ExchangeConfig } from '../../src/config/swarm-config.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import { adPsgd, conSgd, divShare, dynSgd } from './baselines/asynchronous.ts';
import { ako, dense, none } from './baselines/dense.ts';
import { dgc, sparseLoCo } from './baselines/sparse.ts';
import { allReduce, diLoCo, localSgd, parameterServer } from './baselines/synchronous.ts';
import { partial } from './partial.ts';
import type { Strategy } from './strategy.ts';
import { trellis } from './trellis.ts';

/** The default strategy. `control: 'auto'` selects the exchange of peer/sync. The other fields only keep manifest digests stable. */
const adaptive: Strategy = {
  ...partial,
  settable: [],
  fixed: { control: 'auto', partitions: 1, warmup: [], staleness: 8 },
};

const entries = [
  ['adaptive', adaptive],
  ['partial', partial],
  ['trellis', trellis],
  ['dense', dense],
  ['none', none],
  ['all-reduce', allReduce],
  ['parameter-server', parameterServer],
  ['local-sgd', localSgd],
  ['diloco', diLoCo],
  ['ako', ako],
  ['dgc', dgc],
  ['sparseloco', sparseLoCo],
  ['ad-psgd', adPsgd],
  ['divshare', divShare],
  ['consgd', conSgd],
  ['dynsgd', dynSgd],
] as const;

/** All strategies, keyed by the value of `exchange.strategy`. */
export const strategies = new Map<string, Strategy>(entries);
export type StrategyName = (typeof entries)[number][0];

/** Returns the strategy that `exchange.strategy` names. Throws CONFIG_INVALID if the name is unknown. */
export function strategyOf({ strategy }: Pick<ExchangeConfig, 'strategy'>): Strategy {
  return lookUpRegistered(strategies, strategy, 'exchange.strategy');
}
