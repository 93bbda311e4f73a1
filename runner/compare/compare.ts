import { join } from 'node:path';
import type { StrategyName } from '../../peer/strategies.ts';
import type { Scenario } from '../../scenarios/define-scenario.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import type { ComparedRun } from './compared-run.ts';
import { type Contestant, externalContestant, strategyContestant } from './contestants.ts';
import { isSettled } from './estimate.ts';
import type { ExternalName } from './external/external-run.ts';
import { keptRun, manifestFor, type Surroundings } from './keep-runs.ts';
import type { Link } from './links.ts';
import { PeerHosts } from './peer-hosts.ts';
import { Progress } from './progress.ts';
import { SameLearning } from './same-learning.ts';
import { machinesWith, type StepTime } from './step-times.ts';
import type { Comparison, System } from './systems.ts';
import { formatRate, TUNING_RUNS, tunedRate } from './tune.ts';

/** What compares: simulated peers, processes on this host, or each on a host of its own. */
export type ComparisonMode = Scenario['mode'] | 'hosts';

export interface ComparisonInit {
  /** In the mode `hosts` these are real. */
  readonly scenarios: readonly Scenario[];
  readonly strategies: readonly StrategyName[];
  readonly externals: readonly ExternalName[];
  readonly mode: ComparisonMode;
  /** Runs of each system; the seeds follow that of the scenario. */
  readonly seeds: number;
  /** Lines to put between peers, one after the other; none leaves those of the scenario. */
  readonly links: readonly Link[];
  /** What simulated machines take for a step, tried in turn behind each line; none leaves that of the scenario. */
  readonly steps: readonly StepTime[];
  /** For the folders of all runs. */
  readonly folder: string;
  /** Whether each system first has runs to find its learning rate. */
  readonly tunes: boolean;
  /** What a relative `data.path` counts from. */
  readonly working: string;
}

/**
 * Runs every system on the same seeds: a comparison for each scenario, line and step, or null where it was interrupted. Runs that the folder
 * has are not run again, so that it goes on where it stood. Throws what `runScenario` throws, and what a run failed of.
 */
export async function compare(components: ScenarioComponents, init: ComparisonInit): Promise<Comparison[] | null> {
  const { scenarios, mode, seeds, folder, working, tunes } = init;
  const contestants = [...init.strategies.map(strategyContestant), ...init.externals.map(externalContestant)];
  const [links, steps] = [orOwn(init.links), orOwn(init.steps)];
  const settings = scenarios.flatMap((scenario) =>
    links.flatMap((link) => steps.map((step) => ({ scenario: shaped(scenario, { link, step, mode }), link, step }))),
  );
  const runsOfEach = seeds + (tunes ? TUNING_RUNS : 0);
  const progress = new Progress(components, settings.length * contestants.length * runsOfEach);
  const learning = new SameLearning();
  const comparisons: Comparison[] = [];
  for (const { scenario, link, step } of settings) {
    const { name } = scenario;
    const shape = [link, step].flatMap((each) => each?.name ?? []);
    const place = join(folder, [name, ...shape, ...(mode === 'hosts' ? [mode] : [])].join('-'));
    const hosts = mode === 'hosts' ? await PeerHosts.start(scenario.peers, link) : null;
    try {
      const surroundings = { components, progress, learning, place, working, hosts };
      const { target } = await manifestFor(scenario, working);
      const systems = await measured(surroundings, contestants, scenario, { seeds, tunes, target });
      if (systems === null) return null;
      comparisons.push({ scenario: name, mode, link: link?.name ?? null, step: step?.name ?? null, target, systems });
    } finally {
      await hosts?.close();
    }
  }
  return comparisons;
}

/** All runs of one setting; null where one was interrupted. */
async function measured(
  surroundings: Surroundings,
  contestants: readonly Contestant[],
  scenario: Scenario,
  { seeds, tunes, target }: Pick<ComparisonInit, 'seeds' | 'tunes'> & Pick<Comparison, 'target'>,
): Promise<System[] | null> {
  const systems: { contestant: Contestant; rate: number; runs: ComparedRun[] }[] = [];
  const run = (contestant: Contestant, rate: number, seed: number, label: string, pacer?: ComparedRun) => {
    const cell = { ...scenario, seed, training: { ...scenario.training, learningRate: rate } };
    return keptRun(surroundings, contestant, cell, `${contestant.name}, ${label}`, pacer);
  };
  // Of no run that is compared.
  const tuningSeed = (scenario.seed + 2 ** 31) % 2 ** 32;
  for (const contestant of contestants) {
    const { learningRate: given } = scenario.training;
    const runWith = (tried: number) => run(contestant, tried, tuningSeed, `rate ${formatRate(tried)}`);
    const rate = tunes ? await tunedRate(given, target.metric, runWith) : given;
    if (rate === null) return null;
    systems.push({ contestant, rate, runs: [] });
  }
  // All on one seed, then on the next: what slows the machine for a while slows all of them.
  for (let turn = 0; turn < seeds; turn++) {
    for (const { contestant, rate, runs } of systems) {
      const times = runs.map(({ seconds }) => seconds ?? Infinity);
      if (isSettled(times, seeds)) {
        surroundings.progress.leaveOut();
        continue;
      }
      const seed = scenario.seed + turn;
      const made = await run(contestant, rate, seed, `seed ${seed}`, runs[0]);
      if (made === null) return null;
      runs.push(made);
    }
  }
  return systems.map(({ contestant, rate, runs }) => ({ name: contestant.name, rate: tunes ? rate : null, runs }));
}

/** Those that were asked for; else null once, which leaves what the scenario has. */
function orOwn<T>(asked: readonly T[]): readonly (T | null)[] {
  return asked.length > 0 ? asked : [null];
}

/** Without a control, and with lines of one rate and machines of one speed where these are given. */
function shaped(
  scenario: Scenario,
  { link, step, mode }: { link: Link | null; step: StepTime | null; mode: ComparisonMode },
): Scenario {
  const { simulation, processes } = scenario;
  const lines = link && { uplinkMbits: link.mbits, downlinkMbits: link.mbits };
  return {
    ...scenario,
    control: null,
    processes: mode === 'hosts' ? null : processes,
    simulation: {
      ...simulation,
      links: { ...simulation.links, ...lines },
      ...(step && machinesWith(step, simulation)),
    },
  };
}
