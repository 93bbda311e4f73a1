import { join } from 'node:path';
import type { ExchangeSetting } from '../../peer/planner/round-planner.ts';
import { exchangeConfigOf } from '../../peer/strategies/exchange-settings.ts';
import type { StrategyName } from '../../peer/strategies/registry.ts';
import { Progress } from '../../runner/compare/progress.ts';
import type { Goal } from '../../src/config/metrics.ts';
import type { Manifest } from '../manifest.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { requireTarget } from '../resolver/task.ts';
import type { ScenarioComponents } from '../run/run-scenario.ts';
import { cachedRun, prepareQuietly } from './cached-run.ts';
import type { ComparedRun } from './compared-run.ts';
import { strategyContestant } from './contestants.ts';
import { type ExchangeTrial, exchangeTrials, fastest } from './exchange-trials.ts';
import { RunQueue } from './run-queue.ts';

export interface TuneExchangeInit {
  readonly scenario: Scenario;
  readonly trials: number;
  /** The folder that holds all runs. */
  readonly folder: string;
  /** The base folder for a relative `data.path`. */
  readonly working: string;
}

export interface TunedExchange {
  /** `partial` with the scenario's settings. */
  readonly given: ExchangeTrial;
  readonly best: ExchangeTrial;
  /** The scenario's own run if its strategy is `adaptive`, which has no settings to search. Otherwise null. */
  readonly adaptive: ComparedRun | null;
  readonly target: Manifest['target'] & Goal;
}

/**
 * Simulates a scenario with different settings of `partial` to find the fastest. Returns null if interrupted. Runs
 * already in the folder are reused. Errors from `runScenario` and from failed runs propagate.
 */
export async function tuneExchange(
  components: ScenarioComponents,
  { scenario, trials, folder, working }: TuneExchangeInit,
): Promise<TunedExchange | null> {
  const isAdaptive = scenario.exchange.strategy === 'adaptive';
  const progress = new Progress(components.progress);
  progress.expectNext((isAdaptive ? 2 : 1) + trials);
  const queue = new RunQueue(1);
  const context = { components, progress, queue, requested: new Map(), working, hosts: null };
  const runWith = async (strategy: StrategyName, setting: Partial<ExchangeSetting>, label: string) => {
    const contestant = strategyContestant(strategy);
    const cell = { ...scenario, control: null, exchange: { ...scenario.exchange, ...setting, strategy } };
    return cachedRun(context, { contestant, scenario: cell, out: join(folder, strategy), label });
  };
  const { manifest } = await prepareQuietly(scenario, working);
  const target = { ...manifest.target, ...requireTarget(manifest) };
  const { localSteps, partitions, density } = exchangeConfigOf({ ...scenario.exchange, strategy: 'partial' });
  try {
    const adaptive = isAdaptive ? await runWith('adaptive', {}, 'adaptive') : null;
    if (isAdaptive && adaptive === null) return null;
    const search = { metric: target.metric, trials, seed: scenario.seed };
    const made = await exchangeTrials({ localSteps, partitions, density }, search, (setting) => {
      const label = Object.entries(setting).map(([name, value]) => `${name} ${value}`);
      return runWith('partial', setting, label.join(', '));
    });
    return made && { given: made[0]!, best: fastest(made, target.metric), adaptive, target };
  } finally {
    await queue.close();
  }
}
