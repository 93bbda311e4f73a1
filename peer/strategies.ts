import { registered } from '../src/support/registered.ts';
import type { ExchangeConfig } from '../src/swarm-config.ts';
import { adPsgd } from './baselines/ad-psgd.ts';
import { ako } from './baselines/ako.ts';
import { allReduce } from './baselines/all-reduce.ts';
import { conSgd, dynSgd } from './baselines/asynchronous-server.ts';
import { dense } from './baselines/dense.ts';
import { dgc } from './baselines/dgc.ts';
import { diLoCo } from './baselines/diloco.ts';
import { divShare } from './baselines/divshare.ts';
import { localSgd } from './baselines/local-sgd.ts';
import { none } from './baselines/none.ts';
import { parameterServer } from './baselines/parameter-server.ts';
import { sparseLoCo } from './baselines/sparseloco.ts';
import type { Strategy } from './exchange/strategy.ts';
import { partial } from './strategies/partial.ts';
import { trellis } from './strategies/trellis.ts';

const members = [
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

/** All strategies, by the name that `exchange.strategy` gives. */
export const strategies = new Map<string, Strategy>(members);
export type StrategyName = (typeof members)[number][0];

/** The strategy that a manifest's `exchange` names. Throws CONFIG_INVALID where there is none of that name. */
export function strategyOf({ strategy }: Pick<ExchangeConfig, 'strategy'>): Strategy {
  return registered(strategies, strategy, 'exchange.strategy');
}
