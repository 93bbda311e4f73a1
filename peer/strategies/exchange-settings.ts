/** Relates the exchange settings that a user gives to those that a strategy uses. */
import { isDeepStrictEqual } from 'node:util';
import { defaultExchange, type ExchangeConfig, isGossip } from '../../src/config/swarm-config.ts';
import { configError } from '../../src/support/errors.ts';
import { nearest } from '../../src/support/nearest-name.ts';
import { strategies, strategyOf } from './registry.ts';
import { isPlanned, PLAN_FIELDS, parameterValues, type Strategy } from './strategy.ts';

/** The exchange settings as a user gives them. */
export type GivenExchange = Pick<ExchangeConfig, 'strategy'> & {
  readonly [Field in Exclude<keyof ExchangeConfig, 'strategy'>]?: ExchangeConfig[Field] | undefined;
};

/** Fills in the strategy's defaults, and applies the settings that it overrides. Throws CONFIG_INVALID. */
export function resolveExchange({ parameters, untrusted, ...given }: GivenExchange): ExchangeConfig {
  const strategy = strategyOf(given);
  const defined = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const own = Object.entries(checkedParameters(strategy, parameters));
  const changed = own.filter(([name, value]) => value !== strategy.parameters![name]!.default);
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

function checkedParameters({ parameters: declared = {} }: Strategy, parameters: ExchangeConfig['parameters']) {
  // A comparison passes one strategy's parameters to the others too, so only a name that none has is an error.
  const known = [...strategies.values(), { parameters: declared }].flatMap((each) =>
    Object.keys(each.parameters ?? {}),
  );
  const unknown = Object.keys(parameters ?? {}).find((name) => !known.includes(name));
  if (unknown !== undefined) {
    const near = nearest(unknown, known);
    throw configError(
      `exchange.parameters.${unknown}`,
      'is not a parameter of any strategy',
      near === null ? 'remove it' : `did you mean ${near}?`,
    );
  }
  const values = parameterValues({ parameters }, declared);
  for (const [name, { min, max, isInteger }] of Object.entries(declared)) {
    const value = values[name]!;
    if (value >= min && value <= max && (!isInteger || Number.isInteger(value))) continue;
    const problem = `expected ${isInteger ? 'an integer' : 'a number'} from ${min} to ${max}, got ${value}`;
    throw configError(`exchange.parameters.${name}`, problem, 'choose a value in that range');
  }
  return values;
}

/** Returns the settings that have an effect on a run, with the values of all parameters. */
export function usedExchangeSettings(exchange: ExchangeConfig, peers: number): GivenExchange {
  const strategy = strategyOf(exchange);
  const isDefault = isPlanned(strategy, exchange);
  const followsLink = strategy.followsLink && exchange.control === 'auto';
  const fields: (keyof ExchangeConfig)[] = [
    ...(isDefault && strategy.fixed.control === undefined ? (['control', 'partitions'] as const) : []),
    ...(isDefault ? (['budgetBytesPerSecond'] as const) : strategy.settable),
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
  const fixed = isPlanned(strategy, exchange) ? { control: 'auto' } : { control: 'fixed', ...strategy.fixed };
  const asWithout: GivenExchange = { strategy: given.strategy, budgetBytesPerSecond: null, ...(fixed as object) };
  const fields = (['control', 'budgetBytesPerSecond', ...PLAN_FIELDS, 'topology', 'feeds'] as const).filter(
    (field) => given[field] !== undefined && !(field in used) && !isDeepStrictEqual(given[field], asWithout[field]),
  );
  const parameters = Object.keys(given.parameters ?? {}).filter((name) => !Object.hasOwn(used.parameters ?? {}, name));
  return [...fields, ...parameters.map((name) => `parameters.${name}`)];
}
