/** Relates the exchange settings that a user gives to those that a strategy uses. */

import { isDeepStrictEqual } from 'node:util';
import { defaultExchange, type ExchangeConfig, isGossip } from '../../src/config/swarm-config.ts';
import { isCustomName } from '../../src/methods/defined-methods.ts';
import type { GivenParameters } from '../../src/methods/parameters.ts';
import { parameterValues, requireKnownParameters, requireParameterRanges } from '../../src/methods/parameters.ts';
import { allStrategies, strategyNamed, strategyOf } from './registry.ts';
import { PLAN_FIELDS } from './strategy.ts';

/** The exchange settings as a user gives them. */
export type GivenExchange = Pick<ExchangeConfig, 'strategy'> & {
  readonly [Field in Exclude<keyof ExchangeConfig, 'strategy'>]?: ExchangeConfig[Field] | undefined;
};

/** Fills in the strategy's defaults, and applies the settings that it overrides. Throws CONFIG_INVALID. */
export function resolveExchange({ parameters, untrusted, ...given }: GivenExchange): ExchangeConfig {
  const strategy = strategyNamed(given.strategy);
  const defined = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const changed = changedParameters({ strategy: given.strategy, parameters });
  // Optional fields are omitted if they have their defaults, which keeps manifest digests stable.
  return {
    ...defaultExchange,
    ...strategy.defaults,
    ...defined,
    ...strategy.fixed,
    ...(strategy.followsLink && given.partitions === undefined && { control: 'auto' }),
    ...(untrusted && { untrusted }),
    ...(changed.length > 0 && { parameters: Object.fromEntries(changed) }),
  };
}

/** Returns the parameters that differ from their defaults. Only the code of a user's strategy has those. */
function changedParameters(given: GivenParameters & { readonly strategy: string }): [string, number][] {
  if (isCustomName(given.strategy)) return Object.entries(given.parameters ?? {});
  const { parameters: declared } = strategyNamed(given.strategy);
  requireKnownParameters('exchange', given, 'strategy', [...allStrategies().values()]);
  requireParameterRanges('exchange', given, declared);
  const defaults = parameterValues({}, declared);
  return Object.entries(parameterValues(given, declared)).filter(([name, value]) => value !== defaults[name]);
}

/** Returns the settings that have an effect on a run, with the values of all parameters. */
export function usedExchangeSettings(exchange: ExchangeConfig, peers: number): GivenExchange {
  const strategy = strategyOf(exchange);
  const hasFormerName = strategy !== strategyNamed(exchange.strategy);
  const followsLink = strategy.followsLink && exchange.control === 'auto';
  const fields: (keyof ExchangeConfig)[] = [
    ...(hasFormerName ? (['control', 'partitions'] as const) : []),
    ...(strategy.isPlanned ? (['budgetBytesPerSecond'] as const) : strategy.settable),
    ...(strategy.fixed.topology === undefined ? (['topology'] as const) : []),
    ...(isGossip({ peers, exchange }) ? (['feeds'] as const) : []),
    'latticeBits',
    'untrusted',
  ];
  const used = fields.filter((field) => field in exchange && !(followsLink && field === 'partitions'));
  return {
    strategy: exchange.strategy,
    ...Object.fromEntries(used.map((field) => [field, exchange[field]])),
    ...(strategy.parameters && { parameters: parameterValues(exchange, strategy.parameters) }),
  };
}

/** Returns the names of the given settings that the strategy ignores, such as `density` or `parameters.fragments`. */
export function ignoredExchangeSettings(given: GivenExchange, peers: number): string[] {
  const exchange = resolveExchange(given);
  const strategy = strategyOf(exchange);
  const used = usedExchangeSettings(exchange, peers);
  const fixed = strategy.isPlanned ? { control: 'auto' } : { control: 'fixed', ...strategy.fixed };
  const asWithout: GivenExchange = { strategy: given.strategy, budgetBytesPerSecond: null, ...(fixed as object) };
  const fields = (['control', 'budgetBytesPerSecond', ...PLAN_FIELDS, 'topology', 'feeds'] as const).filter(
    (field) => given[field] !== undefined && !(field in used) && !isDeepStrictEqual(given[field], asWithout[field]),
  );
  const parameters = Object.keys(given.parameters ?? {}).filter((name) => !Object.hasOwn(used.parameters ?? {}, name));
  return [...fields, ...parameters.map((name) => `parameters.${name}`)];
}
