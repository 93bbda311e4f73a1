import { resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { allStrategies } from '../../peer/strategies/registry.ts';
import { ONE_MACHINE, type Runner, type SearchSpace } from '../../runner/compare/comparison.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { peersCounted } from '../resolver/manifest.ts';
import { cachedRun, type RunContext } from './cached-run.ts';
import type { Entry } from './entries.ts';
import { roundSteps, type TrainerRun, trainerRunOf } from './trainer-run.ts';

/** The largest ratio of two neighboring lengths in a search. */
const LENGTH_RATIO = 1.25;
/** More samples than a run has, so that it evaluates only at its end. */
const NEVER = 2 ** 36;

export interface TrainerRunnerInit extends Pick<Entry, 'name' | 'contestant' | 'scenario' | 'scenarioWith'> {
  readonly space: SearchSpace;
  /** The parent of the runs' folders. */
  readonly out: string;
  /** Names the setting in the labels of runs. */
  readonly prefix: string | null;
  readonly target: LoggedTarget;
  /** The value of `limits.samples` for one unit of `--lengths`. */
  readonly limitPerLength: number;
}

/** Trains a scenario as one system, with one kind of replica if that is a single machine. */
export function trainerRunner(context: RunContext, init: TrainerRunnerInit): Runner<TrainerRun> {
  const { name, contestant, scenario, space, out, prefix, target, limitPerLength } = init;
  const samplesPerLength = limitPerLength * peersCounted(scenario);
  const samplesPerStep = scenario.training.batchSize * (contestant.name === ONE_MACHINE ? 1 : scenario.peers);
  const strategy = contestant.name === ONE_MACHINE ? 'none' : contestant.name;
  const round =
    allStrategies().has(strategy) && !('exchange.localSteps' in space.ranges)
      ? roundSteps({ exchange: resolveExchange({ ...scenario.exchange, strategy }) })
      : 1;
  return {
    name,
    space,
    range: {
      // Any length up to that of one round trains one round, so the search needs only one of them.
      shortest: (Math.max(1, round / LENGTH_RATIO) * samplesPerStep) / samplesPerLength,
      isWhole: limitPerLength === 1,
      own: scenario.limits.samples / limitPerLength,
    },
    async run({ seed, length, tuned }, label) {
      const seeded = { ...(tuned ? await init.scenarioWith(tuned) : scenario), seed };
      const trial = length === null ? seeded : completeRun(seeded, Math.ceil(length * limitPerLength));
      const run = await cachedRun(context, {
        contestant,
        scenario: await contestant.prepare(trial),
        out,
        label: prefix === null ? label : `${prefix}: ${label}`,
      });
      return trainerRunOf(run, samplesPerLength, target);
    },
  };
}

/** Returns a scenario whose schedules span these samples, and that evaluates only at the end. */
function completeRun(scenario: Scenario, samples: number): Scenario {
  const { limits, target, evaluation } = scenario;
  return {
    ...scenario,
    limits: { ...limits, samples },
    target: { ...target, value: null },
    evaluation: { ...evaluation, everySamples: NEVER },
  };
}
