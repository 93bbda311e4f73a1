import type { Scenario } from '../../../scenarios/define-scenario.ts';
import { peersCounted } from '../../../scenarios/manifest.ts';
import { requireTarget } from '../../../scenarios/task.ts';
import { type MetricName, metrics } from '../../../src/config/metrics.ts';
import { budgetOf, describeBudget } from '../../../trainer/compression/model/budget.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import type { Runner, Setting, System } from '../../compare/comparison.ts';
import { cachedRun, manifestFor, type RunContext } from './cached-run.ts';
import { ONE_MACHINE } from './contestants.ts';
import { type Entry, type ReviewInit, reviewOf, type TrainerResults } from './review.ts';
import { type TrainerRun, trainerRunOf } from './trainer-run.ts';
import { formatRate, TUNING_RUNS, tunedRate } from './tune-learning-rate.ts';

export interface TrainerSettingInit extends Omit<ReviewInit, 'target' | 'rates'> {
  /** The scenario without any system's own overrides. */
  readonly common: Scenario;
  /** Null if the scenario's limit counts samples. */
  readonly samplesPerEpoch: number | null;
  /** Whether to tune each system's learning rate first. */
  readonly tune: boolean;
}

export async function trainerSetting(
  context: RunContext,
  init: TrainerSettingInit,
): Promise<Setting<TrainerRun, TrainerResults>> {
  const { common, conditions, entries, samplesPerEpoch } = init;
  const manifest = await manifestFor(common, context.working);
  const { metric, value } = requireTarget(manifest);
  const target = { metric, value, better: metrics[metric] };
  const rates = new Map<string, number>();
  const systemOf = (entry: Entry): System<TrainerRun> => {
    const { contestant, scenario, isDeferred } = entry;
    const { name } = contestant;
    const rateOf = async () => {
      if (!init.tune) return contestant.learningRate(scenario);
      const rate = rates.get(name) ?? (await tuneRate(context, entry, metric));
      if (rate !== null) rates.set(name, rate);
      return rate;
    };
    const isBaseline = name === ONE_MACHINE;
    const variants = isBaseline ? singleReplicas(entry, manifest) : [{ name, scenario }];
    const runners = variants.map((variant) =>
      runnerOf(context, { ...entry, ...variant }, samplesPerEpoch ?? 1, rateOf),
    );
    return { name, isBaseline, isDeferred, runners };
  };
  const { scenario, link, step, mode } = conditions;
  return {
    title: [scenario, link && `${link} links`, step && `${step} per step`, mode].filter(Boolean).join(', '),
    target,
    unit: 'samples',
    lengthUnit: samplesPerEpoch === null ? 'samples' : 'epochs',
    firstSeed: common.seed,
    systems: entries.map(systemOf),
    review: (measured) => reviewOf(measured, { ...init, target, rates }),
  };
}

/**
 * @param limitPerLength The value of `limits.samples` for one unit of `--lengths`.
 * @param rateOf Returns the learning rate, or null if its tuning is interrupted.
 */
function runnerOf(
  context: RunContext,
  { name, contestant, scenario }: Entry & { readonly name: string },
  limitPerLength: number,
  rateOf: () => Promise<number | null>,
): Runner<TrainerRun> {
  const samplesPerLength = limitPerLength * peersCounted(scenario);
  const samplesPerStep = scenario.training.batchSize * (contestant.name === ONE_MACHINE ? 1 : scenario.peers);
  return {
    name,
    range: {
      shortest: samplesPerStep / samplesPerLength,
      isWhole: limitPerLength === 1,
      own: scenario.limits.samples / limitPerLength,
    },
    async run({ seed, length }, label) {
      const rate = await rateOf();
      if (rate === null) return null;
      const seeded = withRate(scenario, rate, seed);
      const trial = length === null ? seeded : completeRun(seeded, Math.ceil(length * limitPerLength));
      const run = await cachedRun(context, contestant, trial, label);
      return run && trainerRunOf(run, samplesPerLength);
    },
  };
}

function tuneRate(context: RunContext, { contestant, scenario }: Entry, metric: MetricName): Promise<number | null> {
  // None of the compared runs has this seed.
  const seed = (scenario.seed + 2 ** 31) % 2 ** 32;
  context.progress.expectMore(TUNING_RUNS);
  return tunedRate(contestant.learningRate(scenario), metric, (rate) =>
    cachedRun(
      context,
      contestant,
      withRate(scenario, rate, seed),
      `${contestant.name}, learning rate ${formatRate(rate)}`,
    ),
  );
}

function withRate(scenario: Scenario, learningRate: number, seed: number): Scenario {
  return { ...scenario, seed, training: { ...scenario.training, learningRate } };
}

/** Returns one scenario for each kind of replica, in which every peer has that kind. */
function singleReplicas({ contestant, scenario }: Entry, { model }: Manifest): { name: string; scenario: Scenario }[] {
  const enabled = scenario.compression.enabled || scenario.compression.goal !== undefined;
  const byKind = new Map<string, Scenario>();
  for (let shard = 0; shard < scenario.peers; shard++) {
    const fields = Object.entries(scenario.compression).map(([field, value]) => [
      field,
      Array.isArray(value) ? value[shard % value.length] : value,
    ]);
    const compression = { ...Object.fromEntries(fields), enabled };
    const kind = describeBudget(budgetOf({ compression, model }, shard)) ?? 'dense';
    if (!byKind.has(kind)) byKind.set(kind, { ...scenario, compression });
  }
  return [...byKind].map(([kind, each]) => ({
    name: byKind.size > 1 ? `${contestant.name} (${kind})` : contestant.name,
    scenario: each,
  }));
}

/** Returns a scenario whose schedules span these samples, and that evaluates only at the end. */
function completeRun(scenario: Scenario, samples: number): Scenario {
  const { limits, target, evaluation } = scenario;
  return {
    ...scenario,
    limits: { ...limits, samples },
    target: { ...target, value: null },
    evaluation: { ...evaluation, everySamples: 2 ** 36 },
  };
}
