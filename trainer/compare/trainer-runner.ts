import { resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { allStrategies } from '../../peer/strategies/registry.ts';
import {
  type LengthRange,
  ONE_MACHINE,
  type Runner,
  type SearchSpace,
  type Setting,
  type Trial,
  type TrialPlan,
} from '../../runner/compare/comparison.ts';
import { shortfallOf } from '../../runner/compare/crossing.ts';
import { candidateLengths, placeOf } from '../../runner/compare/length-search.ts';
import type { ParameterValues } from '../../runner/compare/parameters.ts';
import { lengthText } from '../../runner/compare/setting-runs.ts';
import { Interrupted, type RunTasks } from '../../runner/compare/tasks.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { peersCounted } from '../resolver/manifest.ts';
import { type CachedRun, cachedRun, type RunContext } from './cached-run.ts';
import type { Contestant } from './contestants.ts';
import { roundSteps, type TrainerRun, trainerRunOf } from './trainer-run.ts';
import type { TunedRate } from './tune-learning-rate.ts';
import { TUNING_RUNS, tunedRate } from './tune-learning-rate.ts';

/** The largest ratio of two neighboring lengths in a search. */
const LENGTH_RATIO = 1.25;
/** More samples than a run has, so that it evaluates only at its end. */
const NEVER = 2 ** 36;

export interface RateTuning {
  readonly seeds: readonly number[];
  readonly lengths: TrialPlan['lengths'];
  readonly runTasks: RunTasks;
}

export interface TrainerRunnerInit {
  readonly name: string;
  readonly contestant: Contestant;
  readonly scenario: Scenario;
  scenarioWith(tuned: ParameterValues): Promise<Scenario>;
  readonly space: SearchSpace;
  /** The parent of the runs' folders. */
  readonly out: string;
  /** Names the setting in the labels of runs. */
  readonly prefix: string | null;
  readonly target: LoggedTarget;
  readonly lengthUnit: Setting['lengthUnit'];
  /** The value of `limits.samples` for one unit of `--lengths`. */
  readonly limitPerLength: number;
  /** Null unless this is one machine whose learning rate is tuned by default. */
  readonly tuning: RateTuning | null;
}

/** Trains a scenario as one system, with one kind of replica if that is a single machine. */
export class TrainerRunner implements Runner<TrainerRun> {
  readonly name: string;
  readonly range: LengthRange;
  readonly space: SearchSpace;
  readonly #context: RunContext;
  readonly #init: TrainerRunnerInit;
  readonly #samplesPerLength: number;
  #tuned: Promise<TunedRate> | undefined;

  constructor(context: RunContext, init: TrainerRunnerInit) {
    const { name, contestant, scenario, limitPerLength, space } = init;
    this.name = name;
    this.space = space;
    this.#context = context;
    this.#init = init;
    this.#samplesPerLength = limitPerLength * peersCounted(scenario);
    const samplesPerStep = scenario.training.batchSize * (contestant.name === ONE_MACHINE ? 1 : scenario.peers);
    const strategy = contestant.name === ONE_MACHINE ? 'none' : contestant.name;
    const round =
      allStrategies().has(strategy) && !('exchange.localSteps' in space.ranges)
        ? roundSteps({ exchange: resolveExchange({ ...scenario.exchange, strategy }) })
        : 1;
    this.range = {
      // Any length up to that of one round trains one round, so the search needs only one of them.
      shortest: (Math.max(1, round / LENGTH_RATIO) * samplesPerStep) / this.#samplesPerLength,
      isWhole: limitPerLength === 1,
      own: scenario.limits.samples / limitPerLength,
    };
  }

  async run(trial: Trial, label: string): Promise<TrainerRun> {
    const { tuning, target } = this.#init;
    const scenario = trial.tuned ? await this.#init.scenarioWith(trial.tuned) : this.#init.scenario;
    const given = scenario.training.learningRate;
    if (tuning !== null) this.#tuned ??= this.#tune(given, tuning);
    const tuned = await this.#tuned;
    const run = trainerRunOf(
      await this.#train(scenario, tuned?.rate ?? given, trial, label),
      this.#samplesPerLength,
      target,
    );
    return tuned?.length ? { ...run, neededLength: tuned.length } : run;
  }

  /** Throws `Interrupted`. */
  async #train(scenario: Scenario, learningRate: number, { seed, length }: Trial, label: string): Promise<CachedRun> {
    const { contestant, out, prefix, limitPerLength } = this.#init;
    const seeded = { ...scenario, seed, training: { ...scenario.training, learningRate } };
    const trial = length === null ? seeded : completeRun(seeded, Math.ceil(length * limitPerLength));
    const run = await cachedRun(this.#context, {
      contestant,
      scenario: await contestant.prepare(trial, this.#context.working),
      out,
      label: prefix === null ? label : `${prefix}: ${label}`,
    });
    if (run === null) throw new Interrupted();
    return run;
  }

  async #tune(given: number, { seeds, lengths: listed, runTasks }: RateTuning): Promise<TunedRate> {
    const { scenario, target, lengthUnit } = this.#init;
    let runsLeft = TUNING_RUNS;
    this.#context.progress.expect(() => runsLeft);
    const train = (rate: number, length: number | null, seed: number) =>
      this.#train(
        scenario,
        rate,
        { seed, length },
        `${this.name}, learning rate ${rate}, seed ${seed}${lengthText(length, lengthUnit)}`,
      ).finally(() => {
        runsLeft = Math.max(0, runsLeft - 1);
      });
    const shortfallAt = async (rate: number, length: number, seed: number) =>
      shortfallOf((await train(rate, length, seed)).replicas[0]?.finalScore ?? null, target);
    const search = { given, seeds, shortfallAt, runTasks };
    try {
      if (listed !== 'searched')
        return await tunedRate({ ...search, lengths: listed, first: 0, isPlausible: false, lengthens: true });
      const lengths = candidateLengths(this.range);
      const needed = (await train(given, null, seeds[0]!)).denseSamples;
      const first = placeOf(lengths, needed === null ? this.range.own! : needed / this.#samplesPerLength);
      return await tunedRate({ ...search, lengths, first, isPlausible: needed !== null, lengthens: false });
    } finally {
      runsLeft = 0;
    }
  }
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
