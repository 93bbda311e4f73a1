import { join } from 'node:path';
import { exchangeConfigOf } from '../../peer/strategies/exchange-settings.ts';
import type { StrategyName } from '../../peer/strategies/registry.ts';
import { shortfallOf } from '../../runner/compare/crossing.ts';
import { type ParameterValues, parametersText } from '../../runner/compare/parameters.ts';
import { Progress } from '../../runner/compare/progress.ts';
import { coordinateSearch } from '../../runner/compare/tuning/coordinate-search.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import type { ScenarioComponents } from '../run/run-scenario.ts';
import { cachedRun, loggedTargetOf, prepareQuietly } from './cached-run.ts';
import type { ComparedRun } from './compared-run.ts';
import { strategyContestant } from './contestants.ts';
import { RunQueue } from './run-queue.ts';
import { pinnedRanges } from './strategy-ranges.ts';

export interface TuneExchangeInit {
  readonly scenario: Scenario;
  /** How many settings to try besides the scenario's own. */
  readonly trials: number;
  /** The folder that holds all runs. */
  readonly folder: string;
}

/** A run, and the exchange settings that it has pinned. */
export type ExchangeTrial = ComparedRun & { readonly setting: ParameterValues };

/**
 * Simulates a scenario with different settings of `partial` to find the fastest. Runs already in the folder are reused.
 * Throws `Interrupted`, and the errors of failed runs.
 */
export async function tuneExchange(components: ScenarioComponents, { scenario, trials, folder }: TuneExchangeInit) {
  const isAdaptive = scenario.exchange.strategy === 'adaptive';
  const progress = new Progress(components.progress);
  const queue = new RunQueue(1);
  const context = { components, progress, queue, requested: new Map(), hosts: null };
  let runsLeft = (isAdaptive ? 2 : 1) + trials;
  progress.expect(() => runsLeft);
  const runWith = async (strategy: StrategyName, setting: ParameterValues): Promise<ExchangeTrial> => {
    const run = await cachedRun(context, {
      contestant: strategyContestant(strategy),
      scenario: { ...scenario, control: null, exchange: { ...scenario.exchange, ...setting, strategy } },
      out: join(folder, strategy),
      label: parametersText(setting) || strategy,
    });
    runsLeft--;
    return { ...run, setting };
  };
  const target = loggedTargetOf(await prepareQuietly(scenario));
  const { localSteps, partitions, density } = exchangeConfigOf({ ...scenario.exchange, strategy: 'partial' });
  const own = { localSteps, partitions, density };
  try {
    // It has no settings to search.
    const adaptive = isAdaptive ? await runWith('adaptive', {}) : null;
    const given = await runWith('partial', own);
    let best: ExchangeTrial | undefined;
    await coordinateSearch({ ranges: pinnedRanges(own), trials: 1 + trials }, async (setting) => {
      // The search starts at the scenario's own settings.
      const trial = best === undefined ? given : await runWith('partial', setting);
      if (best !== undefined && !isFaster(trial, best, target)) return isFaster(best, trial, target) ? 'worse' : 'same';
      best = trial;
      return 'better';
    });
    const keepsAdaptive = adaptive !== null && !isFaster(best!, adaptive, target);
    return { given, best: best!, adaptive, keepsAdaptive, target };
  } finally {
    await queue.close();
  }
}

/** Whether `one` reached the target sooner than `other` or, if neither reached it, had the better final score. */
function isFaster(one: ComparedRun, other: ComparedRun, target: LoggedTarget): boolean {
  if (one.seconds !== null || other.seconds !== null) return (one.seconds ?? Infinity) < (other.seconds ?? Infinity);
  return shortfallOf(one.finalScore, target) < shortfallOf(other.finalScore, target);
}
