import type { Scenario } from '../../scenarios/define-scenario.ts';
import type { Manifest } from '../../src/manifest.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import { cachedRun, manifestFor } from './cached-run.ts';
import { strategyContestant } from './contestants.ts';
import { type ExchangeTrial, exchangeTrials, fastest } from './exchange-trials.ts';
import { RunExtrapolator } from './extrapolation.ts';
import { Progress } from './progress.ts';

export interface TuneExchangeInit {
  readonly scenario: Scenario;
  readonly trials: number;
  /** The folder that holds all runs. */
  readonly folder: string;
  /** The base folder for a relative `data.path`. */
  readonly working: string;
}

/**
 * Simulates a scenario with different exchange settings to find the fastest. Returns null if interrupted. Runs already
 * in the folder are reused. Errors from `runScenario` and from failed runs propagate.
 */
export async function tuneExchange(
  components: ScenarioComponents,
  { scenario, trials, folder, working }: TuneExchangeInit,
): Promise<{ given: ExchangeTrial; best: ExchangeTrial; target: Manifest['target'] } | null> {
  const progress = new Progress(components, 1 + trials);
  const contestant = strategyContestant('partial');
  const { target } = await manifestFor(scenario, working);
  const { localSteps, partitions, density } = scenario.exchange;
  const search = { metric: target.metric, trials, seed: scenario.seed };
  const made = await exchangeTrials({ localSteps, partitions, density }, search, (setting) => {
    const cell = { ...scenario, control: null, exchange: { ...scenario.exchange, ...setting } };
    const label = Object.entries(setting)
      .map(([name, value]) => `${name} ${value}`)
      .join(', ');
    return cachedRun(
      { components, progress, learning: new RunExtrapolator(), place: folder, working, hosts: null },
      contestant,
      cell,
      label,
    );
  });
  return made && { given: made[0]!, best: fastest(made, target.metric), target };
}
