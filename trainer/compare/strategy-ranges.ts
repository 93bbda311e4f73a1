/** The ranges in which the tuning of the built-in trainer starts to search. */
import type { ExchangeSetting } from '../../peer/planner/round-planner.ts';
import { exchangeConfigOf } from '../../peer/strategies/exchange-settings.ts';
import { strategies, strategyNamed } from '../../peer/strategies/registry.ts';
import type { ParameterRanges } from '../../runner/compare/parameters.ts';
import type { Bounds } from '../../runner/compare/variants.ts';
import type { NumberRange } from '../../src/config/parameter-range.ts';
import type { MethodParameter } from '../../src/methods/parameters.ts';
import type { Scenario } from '../resolver/define-scenario.ts';

export const RATE = 'training.learningRate';
/** The highest rate that a manifest accepts. */
const MAX_RATE = 100;
/** A range reaches this factor below and above the scenario's value. Good rates and plans differ more than other settings. */
const REACH = { rate: 3, pinned: 4, other: 2 };

/** The baselines whose parameters are tuned. A user's strategy names its own ranges. */
const BASELINE_PARAMETERS: Readonly<Record<string, ParameterRanges>> = {
  diloco: {
    'exchange.parameters.outerMomentum': { low: 0.3, high: 0.9, scale: 'linear', min: 0, max: 0.95 },
    'exchange.parameters.outerLearningRate': { low: 0.35, high: 1.4, max: 10 },
  },
};

export function rateRanges({ training }: Scenario): ParameterRanges {
  return { [RATE]: { ...around(training.learningRate, REACH.rate), max: MAX_RATE } };
}

/** Returns the ranges of a strategy's own settings. A parameter that matters more comes first. */
export function exchangeRanges({ exchange }: Scenario): ParameterRanges {
  const strategy = strategyNamed(exchange.strategy);
  if (strategy.isPlanned || strategy.isIsolated) return {};
  const { localSteps, density } = exchangeConfigOf(exchange);
  const named = declaredOf(exchange).flatMap(([path, { tune, ...bounds }]) =>
    tune ? [[path, { low: tune[0], high: tune[1], scale: tune[0] > 0 ? 'log' : 'linear', ...boundsOf(bounds) }]] : [],
  );
  return {
    // A method that syncs after every step would become another one with longer rounds.
    ...(strategy.settable.includes('localSteps') &&
      localSteps > 1 && { 'exchange.localSteps': { ...around(localSteps, REACH.other), isWhole: true } }),
    ...(strategy.settable.includes('density') && { 'exchange.density': { ...around(density, REACH.other), max: 1 } }),
    ...BASELINE_PARAMETERS[exchange.strategy],
    ...Object.fromEntries(named),
  };
}

/** Returns the ranges of `murmur tune`. Their bounds keep a round from outlasting a short run. */
export function pinnedRanges({ localSteps, partitions, density }: ExchangeSetting): ParameterRanges {
  return {
    localSteps: { ...around(localSteps, REACH.pinned), isWhole: true, max: Math.max(32, localSteps) },
    partitions: { ...around(partitions, REACH.pinned), isWhole: true, max: Math.max(8, partitions) },
    density: { ...around(density, REACH.pinned), min: Math.min(0.002, density), max: 1 },
  };
}

/** Returns the bounds that a strategy declares for its parameters. */
export function exchangeBounds({ exchange }: Scenario): Record<string, Bounds> {
  return Object.fromEntries(declaredOf(exchange).map(([path, parameter]) => [path, boundsOf(parameter)]));
}

/** Returns the paths of those parameters of a user's strategy for which it names no range. */
export function unrangedParameters({ exchange }: Scenario): string[] {
  const declared = strategies.has(exchange.strategy) ? [] : declaredOf(exchange);
  return declared.filter(([, { tune }]) => tune === undefined).map(([path]) => path);
}

function declaredOf({ strategy }: Scenario['exchange']): [path: string, parameter: MethodParameter][] {
  return Object.entries(strategyNamed(strategy).parameters ?? {}).map(([name, each]) => [
    `exchange.parameters.${name}`,
    typeof each === 'number' ? { default: each } : each,
  ]);
}

function boundsOf({ min, max, isInteger }: Omit<MethodParameter, 'default'>): Bounds {
  return { ...(min !== undefined && { min }), ...(max !== undefined && { max }), isWhole: isInteger ?? false };
}

function around(value: number, reach: number): NumberRange {
  return { low: value / reach, high: value * reach };
}
