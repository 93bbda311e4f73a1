import { join } from 'node:path';
import { strategies } from '../../../peer/strategies/registry.ts';
import type { Scenario, ScenarioDefinition } from '../../../scenarios/define-scenario.ts';
import { withEpochsAsSamples } from '../../../scenarios/epochs.ts';
import { ignoredSimulationWarning } from '../../../scenarios/ignored-settings.ts';
import { type Coding, simulationSchema } from '../../../scenarios/simulation.ts';
import { configError } from '../../../src/support/errors.ts';
import { lookUpRegistered } from '../../../src/support/registered.ts';
import type { ComparedWorkload, GridOptions, TrialPlan } from '../../compare/comparison.ts';
import { ascending, orDefault } from '../../compare/grid.ts';
import { type ComparedLink, parseLinks } from '../../compare/links.ts';
import { DEFAULT_MINUTES } from '../../compare/more-seeds.ts';
import { machinesWith, parseSteps, type StepTime } from '../../compare/step-times.ts';
import { MIN_RUNS_TO_TRIM } from '../../compare/trimmed-mean.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import { type ScenarioOverrides, scenarioOf, scenarioWithEpochs } from '../scenario-of.ts';
import { TrainerThreadPool } from '../simulator/thread-pool.ts';
import { type Contestant, externalContestant, ONE_MACHINE, strategyContestants } from './contestants.ts';
import { type ExternalName, externals, requireExternals } from './external/external-run.ts';
import { PeerHosts } from './peer-hosts.ts';
import type { TrainerResults } from './review.ts';
import { trainerSetting } from './setting.ts';
import type { TrainerRun } from './trainer-run.ts';

/** The start of an override for one system, as in `ako:exchange.partitions=8`. */
const SCOPE = /^([\w-]+):/;

/** The strategies whose peers exchange updates. By default, they are compared with one machine. */
const exchangingStrategies = [...strategies]
  .filter(([, { isShared, createCoordinator }]) => isShared || createCoordinator !== undefined)
  .map(([name]) => name);

/** See `CompareOptions`. */
export interface TrainerCompareOptions extends GridOptions, Pick<ScenarioOverrides, 'peers' | 'backend' | 'set'> {
  readonly coding?: Coding | undefined;
  readonly tune?: boolean | undefined;
}

/** Compares strategies, with one setting per scenario, link and step time. Throws CONFIG_INVALID. */
export async function trainerWorkload(
  components: ScenarioComponents,
  sources: readonly (ScenarioDefinition | string)[],
  options: TrainerCompareOptions,
): Promise<ComparedWorkload<TrainerRun, TrainerResults>> {
  const { mode = 'simulated', seeds = null, tune = false, fresh = false, out = 'runs', set = [] } = options;
  const links = orDefault((options.links ?? []).flatMap(parseLinks));
  const steps = orDefault((options.steps ?? []).flatMap(parseSteps));
  requireMode({ ...options, mode });
  if (sources.length === 0) throw configError('scenarios', 'the list is empty', 'pass at least one scenario');
  const overridesOf = (system?: string) =>
    set.filter((text) => SCOPE.exec(text)?.[1] === system).map((text) => text.replace(SCOPE, ''));
  const overridden = (own: readonly string[]) => ({
    ...options,
    set: [...overridesOf(), ...own],
    mode: mode === 'simulated' ? mode : 'real',
  });
  const written = await Promise.all(sources.map((source) => scenarioWithEpochs(source, overridden([]))));
  const scenarios = await Promise.all(written.map((scenario) => withEpochsAsSamples(scenario, process.cwd())));
  const contestants = contestantsOf(options, scenarios);
  const folder = join(out, `compare-${[...new Set(scenarios.map(({ name }) => name))].join('-')}`);
  const grid = [...scenarios.keys()].flatMap((index) =>
    links.flatMap((link) => steps.map((step) => ({ index, link, step }))),
  );
  const plan: TrialPlan = {
    seeds,
    lengths: options.lengths?.length ? ascending(options.lengths) : 'searched',
    maxMinutes: options.maxMinutes ?? DEFAULT_MINUTES,
    refines: true,
    skipsHopeless: seeds === null || seeds >= MIN_RUNS_TO_TRIM,
  };
  return {
    folder,
    plan,
    systems: grid.length * contestants.length,
    async *settings(progress) {
      for (const { index, link, step } of grid) {
        const common = scenarios[index]!;
        const first = options.strategies === undefined ? [ONE_MACHINE, swarmStrategyOf(common)] : null;
        const entries = [];
        for (const contestant of contestants) {
          const overrides = overridesOf(contestant.name);
          const own = overrides.length === 0 ? common : await scenarioOf(sources[index]!, overridden(overrides));
          const scenario = underConditions(own, common, { ...options, mode, link, step });
          entries.push({ contestant, overrides, scenario, isDeferred: first?.includes(contestant.name) === false });
        }
        const { epochs } = written[index]!.limits;
        const samplesPerEpoch = epochs === undefined ? null : common.limits.samples / epochs;
        const ignored = mode === 'simulated' ? null : ignoredSimulationWarning(common);
        const warnings = ignored === null ? [] : [`In this mode, ${ignored}.`];
        const shape = [link, step].flatMap((each) => each?.name ?? []);
        const place = join(folder, [common.name, ...shape, ...(mode === 'hosts' ? [mode] : [])].join('-'));
        const hosts =
          mode === 'hosts'
            ? await PeerHosts.start(Math.max(...entries.map(({ scenario }) => scenario.peers)), link)
            : null;
        const threads = new TrainerThreadPool();
        try {
          const context = {
            components: { ...components, threads },
            progress,
            place,
            working: process.cwd(),
            hosts,
            fresh,
          };
          const conditions = { scenario: common.name, mode, link: link?.name ?? null, step: step?.name ?? null };
          yield await trainerSetting(context, { common, samplesPerEpoch, conditions, entries, plan, warnings, tune });
        } finally {
          await threads.close();
          await hosts?.close();
        }
      }
    },
  };
}

/** The strategy that a scenario's swarm uses, unless that exchanges nothing. */
function swarmStrategyOf({ exchange: { strategy, untrusted } }: Scenario): string {
  if (strategy !== 'none') return strategy;
  return untrusted ? 'partial' : 'adaptive';
}

function requireMode({ mode, links = [], steps = [], external = [], coding }: TrainerCompareOptions): void {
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
  if (external.length > 0 && mode === 'simulated')
    throw configError('--external', 'Python baselines cannot be simulated', 'use --mode real or hosts');
}

function contestantsOf(options: TrainerCompareOptions, scenarios: readonly Scenario[]): Contestant[] {
  // `adaptive` needs trusted peers. That is an error only if it was requested by name.
  const isUntrusted = scenarios.some(({ exchange }) => exchange.untrusted);
  const names = options.strategies ?? [
    ONE_MACHINE,
    ...exchangingStrategies.filter((name) => name !== 'adaptive' || !isUntrusted),
  ];
  const own = [...new Set(names)].map((name) => lookUpRegistered(strategyContestants, name, '--strategies'));
  const external = [...new Set(options.external)] as ExternalName[];
  for (const name of external) lookUpRegistered(new Map(Object.entries(externals)), name, '--external');
  requireExternals(external);
  for (const text of options.set ?? []) {
    const system = SCOPE.exec(text)?.[1];
    if (system === undefined) continue;
    if (![...names, ...external].includes(system))
      throw configError('--set', `${system} is not among the compared systems`, 'add it to --strategies');
    if (/^(target\.|seed=)/.test(text.replace(SCOPE, '')))
      throw configError('--set', 'all systems need the same target and seeds', `remove ${system}:`);
  }
  return [...own, ...external.map(externalContestant)];
}

/** Applies a link and a step time. A system whose batches are larger than the `common` ones takes longer for a step. */
function underConditions(
  scenario: Scenario,
  common: Scenario,
  { link, step, mode, coding }: TrainerCompareOptions & { link: ComparedLink | null; step: StepTime | null },
): Scenario {
  if (mode !== 'simulated') {
    const processes = mode === 'hosts' ? null : scenario.processes;
    return { ...scenario, control: null, processes, simulation: simulationSchema.parse({}) };
  }
  const simulation = { ...scenario.simulation, ...(step && machinesWith(step, scenario.simulation)) };
  const { ms } = simulation.step;
  return {
    ...scenario,
    control: null,
    simulation: {
      ...simulation,
      coding: coding ?? simulation.coding ?? 'overlapped',
      links: { ...simulation.links, ...(link && { uplinkMbits: link.mbits, downlinkMbits: link.mbits }) },
      step: {
        ...simulation.step,
        ms: ms === 'measured' ? ms : ms * (scenario.training.batchSize / common.training.batchSize),
      },
    },
  };
}
