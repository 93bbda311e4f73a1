import { join } from 'node:path';
import type { StrategyName } from '../../../peer/strategies.ts';
import type { Scenario } from '../../../scenarios/define-scenario.ts';
import type { Link } from '../../compare/links.ts';
import { machinesWith, type StepTime } from '../../compare/step-times.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import { cachedRun, manifestFor, type RunContext } from './cached-run.ts';
import type { ComparedRun } from './compared-run.ts';
import { type Contestant, externalContestant, strategyContestant } from './contestants.ts';
import type { ExternalName } from './external/external-run.ts';
import { RunExtrapolator } from './extrapolation.ts';
import { PeerHosts } from './peer-hosts.ts';
import { Progress } from './progress.ts';
import type { Comparison, System } from './systems.ts';
import { isSettled } from './trimmed-mean.ts';
import { formatRate, TUNING_RUNS, tunedRate } from './tune-learning-rate.ts';

/** How peers run: simulated, as local processes (`real`), or each in its own network namespace (`hosts`). */
export type ComparisonMode = Scenario['mode'] | 'hosts';

export interface ComparisonInit {
  /** The scenarios to compare on. In `hosts` mode, they must have `mode: 'real'`. */
  readonly scenarios: readonly Scenario[];
  readonly strategies: readonly StrategyName[];
  readonly externals: readonly ExternalName[];
  readonly mode: ComparisonMode;
  /** The number of runs per system, with consecutive seeds starting at the scenario's seed. */
  readonly seeds: number;
  /** The link speeds to compare at. If empty, the scenario's links are used. */
  readonly links: readonly Link[];
  /** The simulated step times to compare at, for each link speed. If empty, the scenario's step time is used. */
  readonly steps: readonly StepTime[];
  /** The folder that holds all runs. */
  readonly folder: string;
  /** Whether to tune each system's learning rate first. */
  readonly tunes: boolean;
  /** The base folder for a relative `data.path`. */
  readonly working: string;
}

/**
 * Runs every system on the same seeds, and returns one comparison per scenario, link speed and step time. Returns null
 * if interrupted. Runs already in the folder are reused, so an interrupted comparison resumes. Errors from
 * `runScenario` and from failed runs propagate.
 */
export async function compare(components: ScenarioComponents, init: ComparisonInit): Promise<Comparison[] | null> {
  const { scenarios, mode, seeds, folder, working, tunes } = init;
  const contestants = [...init.strategies.map(strategyContestant), ...init.externals.map(externalContestant)];
  const links = orDefault(init.links);
  const steps = orDefault(init.steps);
  const settings = scenarios.flatMap((scenario) =>
    links.flatMap((link) =>
      steps.map((step) => ({ scenario: withSetting(scenario, { link, step, mode }), link, step })),
    ),
  );
  const runsOfEach = seeds + (tunes ? TUNING_RUNS : 0);
  const progress = new Progress(components, settings.length * contestants.length * runsOfEach);
  const learning = new RunExtrapolator();
  const comparisons: Comparison[] = [];
  for (const { scenario, link, step } of settings) {
    const { name } = scenario;
    const shape = [link, step].flatMap((each) => each?.name ?? []);
    const place = join(folder, [name, ...shape, ...(mode === 'hosts' ? [mode] : [])].join('-'));
    const hosts = mode === 'hosts' ? await PeerHosts.start(scenario.peers, link) : null;
    try {
      const surroundings = { components, progress, learning, place, working, hosts };
      const { target } = await manifestFor(scenario, working);
      const systems = await measureSystems(surroundings, contestants, scenario, { seeds, tunes, target });
      if (systems === null) return null;
      comparisons.push({ scenario: name, mode, link: link?.name ?? null, step: step?.name ?? null, target, systems });
    } finally {
      await hosts?.close();
    }
  }
  return comparisons;
}

/** Runs all systems under one setting. Returns null if interrupted. */
async function measureSystems(
  surroundings: RunContext,
  contestants: readonly Contestant[],
  scenario: Scenario,
  { seeds, tunes, target }: Pick<ComparisonInit, 'seeds' | 'tunes'> & Pick<Comparison, 'target'>,
): Promise<System[] | null> {
  const systems: { contestant: Contestant; rate: number; runs: ComparedRun[] }[] = [];
  const run = (contestant: Contestant, learningRate: number, seed: number, label: string, pacer?: ComparedRun) => {
    const cell = { ...scenario, seed, training: { ...scenario.training, learningRate } };
    return cachedRun(surroundings, contestant, cell, `${contestant.name}, ${label}`, pacer);
  };
  // Tune on a seed that none of the compared runs uses.
  const tuningSeed = (scenario.seed + 2 ** 31) % 2 ** 32;
  for (const contestant of contestants) {
    const given = contestant.learningRate(scenario);
    const runWith = (tried: number) => run(contestant, tried, tuningSeed, `learning rate ${formatRate(tried)}`);
    const rate = tunes ? await tunedRate(given, target.metric, runWith) : given;
    if (rate === null) return null;
    systems.push({ contestant, rate, runs: [] });
  }
  // Interleave the systems, so that a temporary slowdown of the machine affects all of them.
  for (let turn = 0; turn < seeds; turn++) {
    for (const { contestant, rate, runs } of systems) {
      const times = runs.map(({ seconds }) => seconds ?? Infinity);
      if (isSettled(times, seeds)) {
        surroundings.progress.skip();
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

/** Returns the requested values, or `[null]` if there are none. Null selects the scenario's own setting. */
function orDefault<T>(requested: readonly T[]): readonly (T | null)[] {
  return requested.length > 0 ? requested : [null];
}

/** Applies a link speed and a step time to a scenario, and disables its control run. */
function withSetting(
  scenario: Scenario,
  { link, step, mode }: { link: Link | null; step: StepTime | null; mode: ComparisonMode },
): Scenario {
  const { simulation, processes } = scenario;
  const speeds = link && { uplinkMbits: link.mbits, downlinkMbits: link.mbits };
  return {
    ...scenario,
    control: null,
    processes: mode === 'hosts' ? null : processes,
    simulation: {
      ...simulation,
      links: { ...simulation.links, ...speeds },
      ...(step && machinesWith(step, simulation)),
    },
  };
}
