import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { definedMethods, isCustomName } from '../../src/methods/defined-methods.ts';
import { loadMethod } from '../../src/methods/method-code.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import { adaptive } from './adaptive.ts';
import { adPsgd, conSgd, divShare, dynSgd } from './baselines/asynchronous.ts';
import { ako, dense, none } from './baselines/dense.ts';
import { dgc, sparseLoCo } from './baselines/sparse.ts';
import { allReduce, diLoCo, localSgd, parameterServer } from './baselines/synchronous.ts';
import { strategyFrom } from './defined.ts';
import { partial } from './partial.ts';
import type { Strategy } from './strategy.ts';
import { trellis } from './trellis.ts';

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

/** Stands for a user's strategy wherever a manifest is only read. */
const unloaded = strategyFrom({ name: 'custom' });

/** Returns the strategy with a name, to read its settings. Throws CONFIG_INVALID if the name is unknown. */
export function strategyNamed(name: string): Strategy {
  if (isCustomName(name)) return unloaded;
  return strategies.get(name) ?? lookUpRegistered(allStrategies(), name, 'exchange.strategy');
}

/** Returns the built-in strategies, and those that scripts have defined. */
export function allStrategies(): Map<string, Strategy> {
  const defined = definedMethods('strategy').map((each) => [each.name, strategyFrom(each)] as const);
  return new Map([...strategies, ...defined]);
}

/** Returns the strategy that one peer runs. Throws CONFIG_INVALID. */
export function loadStrategy({ exchange, code }: SwarmConfig): Strategy {
  const { strategy } = exchange;
  return isCustomName(strategy) ? strategyFrom(loadMethod('strategy', strategy, code)) : strategyNamed(strategy);
}
