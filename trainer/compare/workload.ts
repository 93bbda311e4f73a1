import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import { strategies } from '../../peer/strategies/registry.ts';
import {
  type Assignment,
  commonTexts,
  isFixed,
  parseAssignments,
  requireSystems,
} from '../../runner/compare/assignments.ts';
import {
  type ComparedWorkload,
  type GridOptions,
  ONE_MACHINE,
  type TrialPlan,
} from '../../runner/compare/comparison.ts';
import { ascending, gridOf, orDefault } from '../../runner/compare/grid.ts';
import { inSequence } from '../../runner/compare/tasks.ts';
import { MIN_RUNS_TO_TRIM } from '../../runner/compare/trimmed-mean.ts';
import { variantsOf } from '../../runner/compare/variants.ts';
import type { Coding } from '../../src/config/simulation.ts';
import { configError } from '../../src/support/errors.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import type { Scenario, ScenarioDefinition } from '../resolver/define-scenario.ts';
import { parseOverride } from '../resolver/overrides.ts';
import { scenarioSchema } from '../resolver/schema.ts';
import type { ScenarioComponents } from '../run/run-scenario.ts';
import type { ScenarioOverrides } from '../run/scenario-of.ts';
import { prepareQuietly } from './cached-run.ts';
import { type Contestant, strategyContestants } from './contestants.ts';
import { type ComparedScenario, entryOf, openCompared } from './entries.ts';
import { PeerHosts } from './peer-hosts.ts';
import type { TrainerResults } from './review.ts';
import { defaultJobs, RunQueue } from './run-queue.ts';
import { trainerSetting } from './setting.ts';
import type { TrainerRun } from './trainer-run.ts';

/** The strategies whose peers exchange updates. By default, they are compared with one machine. */
const exchangingStrategies = [...strategies].filter(([, { isIsolated }]) => !isIsolated).map(([name]) => name);

/** See `CompareOptions`. */
export interface TrainerCompareOptions extends GridOptions, Pick<ScenarioOverrides, 'backend'> {
  readonly peers?: readonly number[] | undefined;
  readonly coding?: Coding | undefined;
  readonly jobs?: number | undefined;
}

export interface TrainerComparison extends ComparedWorkload<TrainerRun, TrainerResults> {
  /** The size of the largest swarm. */
  readonly peers: number;
}

/** Compares strategies, with one setting per scenario, number of peers, link and step time. Throws CONFIG_INVALID. */
export async function trainerWorkload(
  components: ScenarioComponents,
  sources: readonly (ScenarioDefinition | string)[],
  options: TrainerCompareOptions,
): Promise<TrainerComparison> {
  const { mode = 'simulated', tune, coding, seed, backend } = options;
  const { seeds, maxMinutes, trials, out, fresh, links, steps, listed } = gridOf(options);
  requireMode({ ...options, mode });
  if (sources.length === 0) throw configError('scenarios', 'the list is empty', 'pass at least one scenario');
  const assignments = parseAssignments({ schema: scenarioSchema, parse: parseOverride }, options.set);
  const overrides = { seed, backend, set: commonTexts(assignments), mode: mode === 'simulated' ? mode : 'real' };
  const scenarios: ComparedScenario[] = [];
  for (const source of sources)
    for (const peers of orDefault(ascending(options.peers)))
      scenarios.push(await openCompared(source, { ...overrides, peers: peers ?? undefined }));
  const commons = scenarios.map(({ common }) => common);
  const contestants = contestantsOf(options, commons);
  requireTakers(assignments, contestants);
  const systems = contestants.flatMap((contestant) =>
    variantsOf(assignments, contestant.name, contestant.takes).map((variant) => ({ contestant, variant })),
  );
  const folder = join(out, `compare-${[...new Set(commons.map(({ name }) => name))].join('-')}`);
  const grid = scenarios.flatMap((compared) =>
    orDefault(links).flatMap((link) =>
      steps.map((step) => ({ compared, conditions: { mode, link, step, coding, hasLengths: listed.length > 0 } })),
    ),
  );
  const plan: TrialPlan = {
    seeds,
    lengths: listed.length > 0 ? listed : 'searched',
    maxMinutes,
    refines: true,
    skipsHopeless: seeds === null || seeds >= MIN_RUNS_TO_TRIM,
  };
  const runs = await inSequence(commons, prepareQuietly);
  const jobs = options.jobs ?? Math.min(...runs.map(defaultJobs));
  const queue = new RunQueue(jobs);
  return {
    folder,
    plan,
    peers: Math.max(...commons.map(({ peers }) => peers)),
    systems: grid.length * systems.length,
    ...(mode === 'simulated' && { jobs }),
    async *settings(progress, failed) {
      const interrupt = AbortSignal.any([components.interrupt, failed]);
      // Each run that is being made listens to it.
      setMaxListeners(0, interrupt);
      const context = { components: { ...components, interrupt }, progress, queue, requested: new Map(), fresh };
      const shared = { plan, folder, tune, trials, hasPeers: options.peers !== undefined, isSweep: grid.length > 1 };
      for (const { compared, conditions } of grid) {
        const first = options.strategies === undefined ? [ONE_MACHINE, swarmStrategyOf(compared.common)] : null;
        const entries = await inSequence(systems, (system) =>
          entryOf(compared, { ...system, isDeferred: first?.includes(system.contestant.name) === false }, conditions),
        );
        const most = Math.max(...entries.map(({ scenario }) => scenario.peers));
        const hosts = mode === 'hosts' ? await PeerHosts.start(most, conditions.link) : null;
        try {
          yield await trainerSetting({ ...context, hosts }, { ...shared, compared, conditions, entries });
        } finally {
          await hosts?.close();
        }
      }
    },
    close: () => queue.close(),
  };
}

/** The strategy that a scenario's swarm uses, unless that exchanges nothing. */
function swarmStrategyOf({ exchange: { strategy } }: Scenario): string {
  return strategy === 'none' ? 'adaptive' : strategy;
}

function requireMode({ mode, links = [], steps = [], coding, jobs }: TrainerCompareOptions): void {
  if (links.length > 0 && mode === 'real')
    throw configError(
      '--links',
      'link speeds cannot be limited between local processes',
      'use --mode hosts or simulated',
    );
  if (steps.length > 0 && mode !== 'simulated')
    throw configError('--steps', 'step times can only be set in a simulation', 'use --mode simulated');
  if (coding !== undefined && mode !== 'simulated')
    throw configError('--coding', 'applies only to a simulation', 'use --mode simulated');
  if (jobs !== undefined && mode !== 'simulated')
    throw configError('--jobs', 'real runs would slow each other down', 'use --mode simulated');
}

function contestantsOf(options: TrainerCompareOptions, scenarios: readonly Scenario[]): Contestant[] {
  const names = options.strategies ?? [
    ONE_MACHINE,
    ...scenarios.map(({ exchange }) => exchange.strategy).filter((name) => !strategies.has(name)),
    ...exchangingStrategies,
  ];
  return [...new Set(names)].map((name) => lookUpRegistered(strategyContestants(), name, '--strategies'));
}

/** A single value that a system has no use for only gets a warning. */
function requireTakers(assignments: readonly Assignment[], contestants: readonly Contestant[]): void {
  requireSystems(
    assignments,
    contestants.map(({ name }) => name),
  );
  for (const { system, path } of assignments.filter((each) => !isFixed(each))) {
    if (contestants.some(({ name, takes }) => (system ?? name) === name && takes(path))) continue;
    const problem = system === null ? 'no system takes it' : `${system} does not take it`;
    throw configError(path, problem, 'vary it for a strategy that has this setting');
  }
}
