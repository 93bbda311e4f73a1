/** The `exchange` section of a manifest, in which each strategy has only its own settings. */

import { isDeepStrictEqual } from 'node:util';
import { defaultExchange, type ExchangeConfig, exchangeSchema } from '../../src/config/swarm-config.ts';
import { isCustomName } from '../../src/methods/defined-methods.ts';
import { parameterValues, requireKnownParameters, requireParameterRanges } from '../../src/methods/parameters.ts';
import { configError, type MurmurError } from '../../src/support/errors.ts';
import { formatList } from '../../src/support/format.ts';
import { allStrategies, type StrategyName, strategyNamed } from './registry.ts';
import { PLAN_FIELDS, type PlanField, type Strategy } from './strategy.ts';

/** The settings as a user gives them, before they are matched to the strategy. */
export const givenExchangeSchema = exchangeSchema.partial().required({ strategy: true });
export type GivenExchange = ReturnType<typeof givenExchangeSchema.parse>;

type Setting = Exclude<keyof GivenExchange, 'strategy' | 'parameters'>;
type With<Field extends Setting> = Pick<ExchangeConfig, Field | 'latticeBits'>;
type OpenSetting = 'topology' | 'feeds' | 'untrusted';
type BaselineName = Exclude<StrategyName, 'adaptive' | 'partial' | 'trellis'>;

export type Exchange =
  | ({ strategy: 'adaptive' } & With<'budgetBytesPerSecond' | OpenSetting>)
  | ({ strategy: 'partial' | 'trellis' } & With<PlanField | OpenSetting>)
  | ({ strategy: BaselineName | `custom:${string}` } & With<never> &
      Pick<GivenExchange, Exclude<PlanField, 'warmup'> | OpenSetting | 'parameters'>);

/** The settings that only some strategies have. */
const OPTIONAL_SETTINGS = ['budgetBytesPerSecond', ...PLAN_FIELDS, 'topology', 'feeds', 'untrusted'] as const;

function settingsOf({ isPlanned, settable, fixed, allowsUntrusted }: Strategy): Setting[] {
  return [
    ...(isPlanned ? (['budgetBytesPerSecond'] as const) : settable),
    ...(fixed.topology === undefined ? (['topology', 'feeds'] as const) : []),
    'latticeBits',
    ...(allowsUntrusted ? (['untrusted'] as const) : []),
  ];
}

/** Returns the strategy's own settings, with their defaults filled in. Throws CONFIG_INVALID. */
export function resolveExchange(given: GivenExchange): Exchange {
  const strategy = strategyNamed(given.strategy);
  const config = exchangeConfigOf(given);
  const settings = settingsOf(strategy).filter((field) => !(config.followsLink && field === 'partitions'));
  const parameters = parametersOf(given);
  return {
    strategy: given.strategy,
    ...Object.fromEntries(settings.map((field) => [field, config[field]])),
    ...(parameters && { parameters }),
  } as Exchange;
}

/** Only the code of a user's strategy declares its parameters. */
function parametersOf(given: GivenExchange): GivenExchange['parameters'] {
  if (isCustomName(given.strategy)) return given.parameters;
  const { parameters: declared } = strategyNamed(given.strategy);
  requireKnownParameters('exchange', given, 'strategy', [...allStrategies().values()]);
  requireParameterRanges('exchange', given, declared);
  return Object.keys(declared ?? {}).length > 0 ? parameterValues(given, declared) : undefined;
}

/** Returns all that the engine needs, including the values that the strategy fixes. Throws CONFIG_INVALID. */
export function exchangeConfigOf(exchange: GivenExchange): ExchangeConfig {
  const { defaults, fixed, followsLink = false } = strategyNamed(exchange.strategy);
  const defined = Object.fromEntries(Object.entries(exchange).filter(([, value]) => value !== undefined));
  const config = { ...defaultExchange, ...defaults, ...defined, ...fixed };
  return { ...config, followsLink: followsLink && exchange.partitions === undefined };
}

/** Returns the given settings that belong to other strategies, such as `density` or `parameters.fragments`. */
export function foreignSettings(given: GivenExchange): string[] {
  const strategy = strategyNamed(given.strategy);
  const harmless: Partial<ExchangeConfig> = { budgetBytesPerSecond: null, untrusted: false };
  const isForeign = (field: Setting) => !settingsOf(strategy).includes(field) && given[field] !== undefined;
  const parameters = isCustomName(given.strategy) ? [] : Object.keys(given.parameters ?? {});
  return [
    ...OPTIONAL_SETTINGS.filter((field) => isForeign(field) && !isDeepStrictEqual(given[field], harmless[field])),
    ...parameters.filter((name) => !Object.hasOwn(strategy.parameters ?? {}, name)).map((name) => `parameters.${name}`),
  ];
}

/** Throws CONFIG_INVALID if a setting belongs to another strategy. */
export function requireOwnSettings(given: GivenExchange): void {
  parametersOf(given);
  const [field] = foreignSettings(given);
  if (field !== undefined) throw foreignSettingError(given.strategy, field);
}

/** @param field One of `foreignSettings`. */
export function foreignSettingError(strategy: string, field: string): MurmurError {
  const namesIn = (each: Strategy) => [
    ...settingsOf(each),
    ...Object.keys(each.parameters ?? {}).map((name) => `parameters.${name}`),
  ];
  const owners = [...allStrategies()].filter(([, each]) => namesIn(each).includes(field)).map(([name]) => name);
  const problem = `is not a setting of the strategy ${strategy}, but of ${formatList(owners)}`;
  return configError(`exchange.${field}`, problem, `remove it, or set exchange.strategy=${owners[0]}`);
}
