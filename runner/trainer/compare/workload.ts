import { join } from 'node:path';
import { strategies } from '../../../peer/strategies.ts';
import type { Scenario, ScenarioDefinition } from '../../../scenarios/define-scenario.ts';
import type { Coding } from '../../../scenarios/simulation.ts';
import { configError } from '../../../src/support/errors.ts';
import { lookUpRegistered } from '../../../src/support/registered.ts';
import type { ComparedWorkload, GridOptions } from '../../compare/comparison.ts';
import { ascending, orDefault } from '../../compare/grid.ts';
import { type Link, parseLinks } from '../../compare/links.ts';
import { machinesWith, parseSteps, type StepTime } from '../../compare/step-times.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import { type ScenarioOverrides, scenarioOf } from '../scenario-of.ts';
import { type Contestant, externalContestant, strategyContestants } from './contestants.ts';
import { type ExternalName, externals, requireExternals } from './external/external-run.ts';
import { RunExtrapolator } from './extrapolation.ts';
import { PeerHosts } from './peer-hosts.ts';
import type { TrainerResults } from './review.ts';
import { trainerSetting } from './setting.ts';
import type { TrainerRun } from './trainer-run.ts';
import { TUNING_RUNS } from './tune-learning-rate.ts';

const DEFAULT_SEEDS = 10;
/** The start of an override for one system, as in `ako:exchange.partitions=8`. */
const SCOPE = /^([\w-]+):/;

/** The strategies whose peers exchange updates, which are compared by default. */
export const exchangingStrategies = [...strategies]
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
  const { mode = 'simulated', seeds = DEFAULT_SEEDS, tune = false, fresh = false, out = 'runs', set = [] } = options;
  const links = orDefault((options.links ?? []).flatMap(parseLinks));
  const steps = orDefault((options.steps ?? []).flatMap(parseSteps));
  requireMode({ ...options, mode });
  if (sources.length === 0) throw configError('scenarios', 'the list is empty', 'pass at least one scenario');
  const overridesOf = (system?: string) =>
    set.filter((text) => SCOPE.exec(text)?.[1] === system).map((text) => text.replace(SCOPE, ''));
  const resolve = (source: ScenarioDefinition | string, own: readonly string[]) =>
    scenarioOf(source, { ...options, set: [...overridesOf(), ...own], mode: mode === 'simulated' ? mode : 'real' });
  const scenarios = await Promise.all(sources.map((source) => resolve(source, [])));
  const contestants = contestantsOf(options, scenarios);
  const folder = join(out, `compare-${[...new Set(scenarios.map(({ name }) => name))].join('-')}`);
  const grid = scenarios.flatMap((common, index) =>
    links.flatMap((link) => steps.map((step) => ({ common, source: sources[index]!, link, step }))),
  );
  const systems = grid.length * contestants.length;
  return {
    folder,
    seeds,
    systems,
    skipsHopeless: true,
    lengths: ascending(options.lengths),
    async *settings(progress) {
      if (tune) progress.expect(systems * TUNING_RUNS);
      const learning = new RunExtrapolator();
      for (const { common, source, link, step } of grid) {
        const entries = [];
        for (const contestant of contestants) {
          const overrides = overridesOf(contestant.name);
          const own = overrides.length === 0 ? common : await resolve(source, overrides);
          entries.push({ contestant, overrides, scenario: underConditions(own, common, { ...options, link, step }) });
        }
        const shape = [link, step].flatMap((each) => each?.name ?? []);
        const place = join(folder, [common.name, ...shape, ...(mode === 'hosts' ? [mode] : [])].join('-'));
        const hosts =
          mode === 'hosts'
            ? await PeerHosts.start(Math.max(...entries.map(({ scenario }) => scenario.peers)), link)
            : null;
        try {
          const context = { components, progress, learning, place, working: process.cwd(), hosts, fresh };
          const conditions = { scenario: common.name, mode, link: link?.name ?? null, step: step?.name ?? null };
          const setting = await trainerSetting(context, { common, conditions, entries, tune });
          if (setting === null) return;
          yield setting;
        } finally {
          await hosts?.close();
        }
      }
    },
  };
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
  const names = options.strategies ?? exchangingStrategies.filter((name) => name !== 'adaptive' || !isUntrusted);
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
  { link, step, mode, coding }: TrainerCompareOptions & { link: Link | null; step: StepTime | null },
): Scenario {
  const simulation = { ...scenario.simulation, ...(step && machinesWith(step, scenario.simulation)) };
  const { ms } = simulation.step;
  return {
    ...scenario,
    control: null,
    processes: mode === 'hosts' ? null : scenario.processes,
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
