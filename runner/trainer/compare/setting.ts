import type { Scenario } from '../../../scenarios/define-scenario.ts';
import { requireTarget } from '../../../scenarios/task.ts';
import { metrics } from '../../../src/metrics.ts';
import type { Setting, System } from '../../compare/comparison.ts';
import { ownLengths } from '../../compare/lengths.ts';
import { cachedRun, manifestFor, type RunContext } from './cached-run.ts';
import type { ComparedRun } from './compared-run.ts';
import { ONE_MACHINE } from './contestants.ts';
import { type Conditions, type Entry, reviewOf, type TrainerResults } from './review.ts';
import { type TrainerRun, trainerRunOf } from './trainer-run.ts';
import { formatRate, tunedRate } from './tune-learning-rate.ts';

export interface TrainerSettingInit {
  /** The scenario without any system's own overrides. */
  readonly common: Scenario;
  readonly conditions: Conditions;
  readonly entries: readonly Entry[];
  /** Whether to tune each system's learning rate first. */
  readonly tune: boolean;
}

/** Returns null if the tuning is interrupted. */
export async function trainerSetting(
  context: RunContext,
  init: TrainerSettingInit,
): Promise<Setting<TrainerRun, TrainerResults> | null> {
  const { common, conditions, entries, tune } = init;
  const { metric, value } = requireTarget(await manifestFor(common, context.working));
  const target = { metric, value, better: metrics[metric] };
  const rates = new Map<string, number>();
  const systems: System<TrainerRun>[] = [];
  for (const { contestant, scenario } of entries) {
    const { name } = contestant;
    const withRate = (learningRate: number, seed: number) => ({
      ...scenario,
      seed,
      training: { ...scenario.training, learningRate },
    });
    // None of the compared runs has this seed.
    const tuningSeed = (scenario.seed + 2 ** 31) % 2 ** 32;
    const tryRate = (rate: number) =>
      cachedRun(context, contestant, withRate(rate, tuningSeed), `${name}, learning rate ${formatRate(rate)}`);
    const given = contestant.learningRate(scenario);
    const rate = tune ? await tunedRate(given, metric, tryRate) : given;
    if (rate === null) return null;
    if (tune) rates.set(name, rate);
    let pacer: ComparedRun | undefined;
    systems.push({
      name,
      isBaseline: name === ONE_MACHINE,
      async run({ seed, length }, label) {
        const trial = length === null ? withRate(rate, seed) : completeRun(withRate(rate, seed), length);
        const run = await cachedRun(context, contestant, trial, label, pacer);
        if (run === null) return null;
        if (length === null) pacer ??= run;
        return trainerRunOf(run, target);
      },
    });
  }
  const { scenario, link, step, mode } = conditions;
  const length = common.limits.epochs ?? common.limits.samples;
  return {
    title: [scenario, link && `${link} links`, step && `${step} per step`, mode].filter(Boolean).join(', '),
    target,
    unit: 'samples',
    firstSeed: common.seed,
    length,
    systems,
    // More evaluations would not help, because votes on the target then expire within one round.
    moreScores: { flags: ownLengths({ length }) },
    review: (measured) => reviewOf(measured, { ...init, target, rates }),
  };
}

/** Returns a scenario that trains for a length in the unit of its limit, and evaluates only at the end. */
function completeRun(scenario: Scenario, length: number): Scenario {
  const { limits, target, evaluation } = scenario;
  return {
    ...scenario,
    limits: { ...limits, ...(limits.epochs === undefined ? { samples: Math.ceil(length) } : { epochs: length }) },
    target: { ...target, value: null },
    evaluation: { ...evaluation, everySamples: 2 ** 36 },
  };
}
