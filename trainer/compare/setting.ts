import { join } from 'node:path';
import type { Setting, System, TrialPlan } from '../../runner/compare/comparison.ts';
import type { RunTasks } from '../../runner/compare/tasks.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { metrics } from '../../src/config/metrics.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import { budgetOf, describeBudget } from '../compression/model/budget.ts';
import type { Manifest } from '../manifest.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { requireTarget } from '../resolver/task.ts';
import type { PreparedRun } from '../run/prepared-run.ts';
import { prepareQuietly, type RunContext } from './cached-run.ts';
import { ONE_MACHINE } from './contestants.ts';
import { type ComparedScenario, type Entry, type EntryConditions, fieldOf } from './entries.ts';
import type { SystemSettings } from './review.ts';
import { reviewOf, type TrainerResults } from './review.ts';
import type { TrainerRun } from './trainer-run.ts';
import { TrainerRunner } from './trainer-runner.ts';

/** The most seeds on which a learning rate is tuned. */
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
  /** Whether to tune every system's learning rate, or none. By default, only that of one machine is tuned. */
  readonly tune: boolean | undefined;
  readonly runTasks: RunTasks;
}

export async function trainerSetting(
  context: RunContext,
  init: TrainerSettingInit,
): Promise<Setting<TrainerRun, TrainerResults>> {
  const { compared, entries, plan, tune, runTasks } = init;
  const { common, samplesPerEpoch } = compared;
  const { link, step, mode } = init.conditions;
  const run = await prepareQuietly(common, context.working);
  const { metric, value } = requireTarget(run.manifest);
  const target: LoggedTarget = { metric, value, better: metrics[metric] };
  const lengthUnit = samplesPerEpoch === null ? 'samples' : 'epochs';
  const tuned = new Set<string>();
  const systemOf = ({ contestant, scenario, overrides, isDeferred }: Entry): System<TrainerRun> => {
    const { name } = contestant;
    const isBaseline = name === ONE_MACHINE;
    const hasOwnRate = overrides.some((text) => fieldOf(text) === 'training.learningRate');
    if ((tune ?? isBaseline) && !hasOwnRate) tuned.add(name);
    // The runs of one machine serve all swarm sizes and links.
    const shape = [...(isBaseline ? [] : [`${common.peers}peers`, link?.name]), step?.name];
    const out = join(init.folder, [common.name, ...shape, mode === 'hosts' && mode].filter(Boolean).join('-'), name);
    const prefix = init.isSweep ? [common.name, ...shape].filter(Boolean).join('-') : null;
    // One machine is tuned on the compared seeds, which favors it. A swarm is tuned on others.
    const seeds = Array.from(
      { length: Math.min(TUNING_SEEDS, plan.seeds ?? TUNING_SEEDS) },
      (_, index) => (common.seed + index + (isBaseline ? 0 : 2 ** 31)) % 2 ** 32,
    );
    const tuning = tuned.has(name) ? { seeds, lengths: plan.lengths, runTasks } : null;
    const shared = {
      contestant,
      out,
      prefix,
      target,
      lengthUnit,
      limitPerLength: samplesPerEpoch ?? 1,
      tuning,
    } as const;
    const variants = isBaseline ? singleReplicas(name, scenario, run.manifest) : [{ name, scenario }];
    return {
      name,
      isBaseline,
      isDeferred,
      point: {
        series: name,
        peers: isBaseline ? 1 : scenario.peers,
        linkMbits: isBaseline ? null : (link?.mbits ?? null),
        stepMs: step?.ms ?? null,
      },
      runners: variants.map((variant) => new TrainerRunner(context, { ...shared, ...variant })),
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
  const settings = new Map<string, SystemSettings>();
  for (const { contestant, scenario } of entries)
    settings.set(
      contestant.name,
      settingsOf(await prepareQuietly(await contestant.prepare(scenario, context.working), context.working)),
    );
  return {
    name: common.name,
    title: [common.name, peers, link && `${link.name} links`, step && `${step.name} per step`, mode]
      .filter(Boolean)
      .join(', '),
    target,
    unit: 'samples',
    lengthUnit,
    firstSeed: common.seed,
    systems: entries.map(systemOf),
    review: (measured) => reviewOf(measured, { conditions, entries, plan, target, tuned, settings }),
  };
}

/** Returns the settings of a run as its folder has them, but only with the name of its model. */
function settingsOf({ manifest, simulation }: PreparedRun): SystemSettings {
  const { murmuration: _, ...settings } = withoutSource(manifest);
  return { ...settings, model: manifest.model.name, ...(simulation && { simulation }) };
}

/** Returns one scenario for each kind of replica, in which every peer has that kind. */
function singleReplicas(name: string, scenario: Scenario, { model }: Manifest): { name: string; scenario: Scenario }[] {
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
  return [...byKind].map(([kind, each]) => ({ name: byKind.size > 1 ? `${name} (${kind})` : name, scenario: each }));
}
