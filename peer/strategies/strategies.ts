import { registered } from '../../src/support/registered.ts';
import type { ExchangeConfig } from '../../src/swarm-config.ts';
import { adPsgd } from './ad-psgd.ts';
import { ako } from './ako.ts';
import { allReduce } from './all-reduce.ts';
import { conSgd, dynSgd } from './asynchronous-server.ts';
import { dense } from './dense.ts';
import { dgc } from './dgc.ts';
import { diLoCo } from './diloco.ts';
import { divShare } from './divshare.ts';
import { localSgd } from './local-sgd.ts';
import { none } from './none.ts';
import { parameterServer } from './parameter-server.ts';
import { partial } from './partial.ts';
import { sparseLoCo } from './sparseloco.ts';
import type { Strategy } from './strategy.ts';
import { trellis } from './trellis.ts';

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
