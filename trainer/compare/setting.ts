import { join } from 'node:path';
import { ONE_MACHINE, type Setting, type System, type TrialPlan } from '../../runner/compare/comparison.ts';
import { inSequence } from '../../runner/compare/tasks.ts';
import { cornersOf, withRanges } from '../../runner/compare/variants.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import { budgetOf, describeBudget } from '../compression/model/budget.ts';
import type { Manifest } from '../manifest.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import type { PreparedRun } from '../run/prepared-run.ts';
import { loggedTargetOf, prepareQuietly, type RunContext } from './cached-run.ts';
import type { ComparedScenario, Entry, EntryConditions } from './entries.ts';
import { reviewOf, type SystemSettings, type TrainerResults } from './review.ts';
import { exchangeBounds, exchangeRanges, RATE, rateRanges, unrangedParameters } from './strategy-ranges.ts';
import type { TrainerRun } from './trainer-run.ts';
import { trainerRunner } from './trainer-runner.ts';

/** The most seeds on which the learning rate of one machine is tuned by default. */
const TUNING_SEEDS = 3;

export interface TrainerSettingInit {
  readonly compared: ComparedScenario;
  readonly conditions: EntryConditions;
  readonly entries: readonly Entry[];
  readonly plan: TrialPlan;
  /** That of the comparison. */
  readonly folder: string;
  /** Whether `--peers` has set the number of peers. */
  readonly hasPeers: boolean;
  /** Whether the comparison has other settings, so that a run's label has to name its own. */
  readonly isSweep: boolean;
  /** Whether to tune every system's own parameters, or none. By default, only the learning rate of one machine is tuned. */
  readonly tune: boolean | undefined;
  readonly trials: number;
}

export async function trainerSetting(
  context: RunContext,
  init: TrainerSettingInit,
): Promise<Setting<TrainerRun, TrainerResults>> {
  const { compared, entries, plan, tune, trials } = init;
  const { common, samplesPerEpoch } = compared;
  const { link, step, mode } = init.conditions;
  const run = await prepareQuietly(common);
  const target = loggedTargetOf(run);
  const lengthUnit = samplesPerEpoch === null ? 'samples' : 'epochs';
  const favoredSeeds = Math.min(TUNING_SEEDS, plan.seeds ?? TUNING_SEEDS);
  const untuned = new Map<string, string[]>();
  const settings = new Map<string, SystemSettings>();
  const systemOf = async (entry: Entry): Promise<System<TrainerRun>> => {
    const { name, contestant, variant, scenario, scenarioWith, isDeferred } = entry;
    const isBaseline = contestant.name === ONE_MACHINE;
    const hasRanges = Object.keys(variant.ranges).length > 0;
    for (const corner of hasRanges ? cornersOf(variant) : [])
      await prepareQuietly(await scenarioWith(corner).then(contestant.prepare));
    const prepared = await contestant.prepare(scenario);
    settings.set(name, settingsOf(await prepareQuietly(prepared)));
    const own = { ...((tune ?? isBaseline) && rateRanges(prepared)), ...(tune && exchangeRanges(prepared)) };
    // A rate that `--set` gives all systems is meant for the swarms.
    const hasDefaultTuning = isBaseline && tune === undefined && !hasRanges && !(RATE in variant.own);
    const ranges = hasDefaultTuning ? own : withRanges(variant, own, exchangeBounds(prepared)).ranges;
    const open = tune
      ? unrangedParameters(prepared).filter((path) => !(path in ranges || path in variant.parameters))
      : [];
    if (open.length > 0) untuned.set(contestant.name, open);
    // The runs of one machine serve all swarm sizes and links.
    const shape = [...(isBaseline ? [] : [`${common.peers}peers`, link?.name]), step?.name];
    const out = join(
      init.folder,
      [common.name, ...shape, mode === 'hosts' && mode].filter(Boolean).join('-'),
      contestant.name,
    );
    const prefix = init.isSweep ? [common.name, ...shape].filter(Boolean).join('-') : null;
    const space = { ranges, trials, ...(hasDefaultTuning && { favoredSeeds }) };
    const shared = { contestant, out, prefix, target, limitPerLength: samplesPerEpoch ?? 1, space };
    const kinds = isBaseline
      ? singleReplicas(name, scenario, run.manifest)
      : [{ name, adapt: (same: Scenario) => same }];
    const runners = kinds.map(({ name, adapt }) =>
      trainerRunner(context, {
        ...shared,
        name,
        scenario: adapt(scenario),
        scenarioWith: (values) => scenarioWith(values).then(adapt),
      }),
    );
    return {
      name,
      isBaseline,
      isDeferred,
      point: {
        series: contestant.name,
        peers: isBaseline ? 1 : scenario.peers,
        linkMbits: isBaseline ? null : (link?.mbits ?? null),
        stepMs: step?.ms ?? null,
      },
      parameters: variant.parameters,
      swept: variant.swept,
      runners,
    };
  };
  const peers = init.hasPeers && `${common.peers} ${common.peers === 1 ? 'peer' : 'peers'}`;
  const conditions = {
    scenario: common.name,
    mode,
    peers: common.peers,
    link: link?.name ?? null,
    step: step?.name ?? null,
  };
  return {
    name: common.name,
    title: [common.name, peers, link && `${link.name} links`, step && `${step.name} per step`, mode]
      .filter(Boolean)
      .join(', '),
    target,
    unit: 'samples',
    lengthUnit,
    firstSeed: common.seed,
    systems: await inSequence(entries, systemOf),
    review: (measured) => reviewOf(measured, { conditions, entries, plan, target, untuned, settings }),
  };
}

/** Returns the settings of a run as its folder has them, but only with the name of its model. */
function settingsOf({ manifest, simulation }: PreparedRun): SystemSettings {
  const { murmuration: _, ...settings } = withoutSource(manifest);
  return { ...settings, model: manifest.model.name, ...(simulation && { simulation }) };
}

interface SingleReplica {
  readonly name: string;
  /** Gives every peer of a scenario that kind of replica. */
  adapt(scenario: Scenario): Scenario;
}

/** Returns each kind of replica that a scenario has. */
function singleReplicas(name: string, scenario: Scenario, { model }: Manifest): SingleReplica[] {
  const shards = Array.from({ length: scenario.peers }, (_, shard) => shard);
  const kindOf = (shard: number) =>
    describeBudget(budgetOf({ compression: compressionOf(scenario, shard), model }, shard)) ?? 'dense';
  const byKind = Map.groupBy(shards, kindOf);
  return [...byKind].map(([kind, [shard]]) => ({
    name: byKind.size > 1 ? `${name} (${kind})` : name,
    adapt: (each) => ({ ...each, compression: compressionOf(each, shard!) }),
  }));
}

function compressionOf({ compression }: Scenario, shard: number): Scenario['compression'] {
  const fields = Object.entries(compression).map(([field, value]) => [
    field,
    Array.isArray(value) ? value[shard % value.length] : value,
  ]);
  return { ...Object.fromEntries(fields), enabled: compression.enabled || compression.goal !== undefined };
}
