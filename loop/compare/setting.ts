import { join } from 'shlex';
import type { Runner, Setting, System, TrialPlan } from '../../runner/compare/comparison.ts';
import { orDefault } from '../../runner/compare/grid.ts';
import { LENGTH_PLACEHOLDER } from '../../runner/compare/lengths.ts';
import type { ComparedLink } from '../../runner/compare/links.ts';
import { assignmentTexts } from '../../runner/compare/parameters.ts';
import { completedText, type Progress, reachedText } from '../../runner/compare/progress.ts';
import { variantName } from '../../runner/compare/variants.ts';
import { goalText } from '../../runner/results/summary/logged-values.ts';
import { CODING_TEXTS, describeFaults, rangeText } from '../../runner/results/summary/simulation-lines.ts';
import { formatList } from '../../src/support/format.ts';
import { requireLogged } from '../results/logged-target.ts';
import { runNameOf, type ScriptScenario } from '../script/script-scenario.ts';
import { DEFAULT_SEED } from '../simulator/simulate-script.ts';
import { cachedScript, type ScriptContext } from './cached-run.ts';
import { type Assumptions, doubtsOf, warningsOf } from './doubts.ts';
import { type Entrant, hasRivals, scenarioOf } from './entrants.ts';
import { type MeasuredScript, measureScript } from './measure-script.ts';
import { type ScriptResults, systemResults } from './results.ts';

/** A search takes a target that such a long run has not logged for a wrong name. */
const MAX_UNSCORED_STEPS = 1000;

export interface ScriptSettingInit extends Omit<Assumptions, 'hasBaseline'> {
  readonly scenario: ScriptScenario;
  readonly baseline: readonly string[] | undefined;
  readonly entrants: readonly Entrant[];
  readonly trials: number;
  /** Whether other settings have the same systems, so that a run's label has to name its own. */
  readonly isSweep: boolean;
  /** The sizes of the swarms, in ascending order. */
  readonly peers: readonly number[];
  /** If empty, the scenario's links apply. */
  readonly links: readonly ComparedLink[];
  readonly lengths: TrialPlan['lengths'];
  /** Null for real peers. */
  readonly stepMs: number | null;
  /** That of the baseline's command, if it has been timed. */
  readonly baselineStepMs: number | null;
}

interface Contestant extends Pick<System, 'name' | 'point'> {
  readonly entrant: Entrant;
  /** Under the setting's conditions, but without the entrant's own values. */
  readonly scenario: ScriptScenario;
}

/** Each entrant with each number of peers on each link, with one step time. */
export function scriptSetting(
  context: ScriptContext,
  progress: Progress,
  init: ScriptSettingInit,
): Setting<MeasuredScript, ScriptResults> {
  const { scenario, target, baseline, stepMs, lengths, trials } = init;
  const { coding, faults, links } = scenario.simulation;
  const simulation = stepMs === null ? null : { stepMs, latencyMs: links.latencyMs, coding, faults };
  const contestants = contestantsOf(init);
  // A setting with rivals has one swarm, which the names of its systems leave out.
  const swarm = hasRivals(init.entrants) ? swarmName(init.peers[0]!, init.links[0] ?? null) : null;
  const runnerOf = ({ name, entrant, scenario }: Contestant): Runner<MeasuredScript> => ({
    name,
    range: { shortest: 1, isWhole: true, own: null },
    space: { ranges: entrant.ranges, trials },
    async run({ seed, length, tuned }, ownLabel) {
      const label = init.isSweep && !entrant.isBaseline ? `${swarm}, ${ownLabel}` : ownLabel;
      const own = withLength(scenarioOf(entrant, scenario, tuned), length);
      const script = await cachedScript(context, { ...own, seed }, label);
      // A short run may end before its first score.
      const steps = script.summary.peers[0]?.samples ?? 0;
      const mustLog = lengths === 'searched' ? steps >= MAX_UNSCORED_STEPS : length === (lengths.at(-1) ?? null);
      if (mustLog && !script.metrics.peers.some(({ finalScores }) => finalScores.has(target.metric)))
        requireLogged(target, script.metrics);
      const run = measureScript(script, target);
      const { seconds, bytes } = run.replicas[0]!;
      const scores = run.replicas.map(({ finalScore }) => finalScore);
      progress.report(
        label,
        length === null ? reachedText(seconds, bytes) : completedText(run.total.seconds, scores),
        script.isReused ? 'cached' : script.tookMs,
      );
      return run;
    },
  });
  const name = runNameOf(scenario);
  const assumptions = { ...init, hasBaseline: baseline !== undefined };
  return {
    name,
    title: `${name}: time to ${goalText(target)}${swarm === null ? '' : `, ${swarm}`}${stepMs === null ? '' : `, with steps of ${stepMs} ms`}`,
    target,
    unit: 'steps',
    firstSeed: scenario.seed ?? DEFAULT_SEED,
    lengthUnit: null,
    command: scenario.command,
    systems: contestants.map((contestant) => ({
      name: contestant.name,
      isBaseline: contestant.entrant.isBaseline,
      point: contestant.point,
      parameters: contestant.entrant.parameters,
      swept: contestant.entrant.swept,
      runners: [runnerOf(contestant)],
    })),
    review(systems) {
      const described = systems.map((system) => ({
        ...system,
        strategy: contestants.find((each) => each.name === system.name)!.entrant.strategy,
      }));
      return {
        doubts: doubtsOf(described, assumptions),
        warnings: warningsOf(described, assumptions),
        notes: notesOn(simulation, init),
        json: { name, target, simulation, systems: systemResults(described, target) },
      };
    },
  };
}

export function withLength(scenario: ScriptScenario, length: number | null): ScriptScenario {
  return {
    ...scenario,
    command: scenario.command.map((word) =>
      length === null ? word : word.replaceAll(LENGTH_PLACEHOLDER, `${length}`),
    ),
  };
}

function contestantsOf(init: ScriptSettingInit): Contestant[] {
  const { scenario, entrants, peers: sizes, links, stepMs, baselineStepMs } = init;
  const simulation = {
    ...scenario.simulation,
    step: { ...scenario.simulation.step, ms: stepMs ?? ('measured' as const) },
  };
  const alone = (entrant: Entrant): Contestant => {
    // The swarm has to beat its fastest machine.
    const slowness = Math.min(...[simulation.step.slowness].flat());
    const step = { ...simulation.step, ms: baselineStepMs ?? simulation.step.ms, slowness };
    return {
      name: variantName('one machine', entrant),
      point: { series: 'one machine', peers: 1, linkMbits: null, stepMs },
      entrant,
      scenario: { ...scenario, peers: 1, budget: null, simulation: { ...simulation, step, faults: [] } },
    };
  };
  const areNamed = hasRivals(entrants);
  const swarm = (entrant: Entrant, peers: number, link: ComparedLink | null): Contestant => {
    const rates = link && { uplinkMbits: link.mbits, downlinkMbits: link.mbits };
    return {
      name: variantName(areNamed ? entrant.name : swarmName(peers, link), entrant),
      point: { series: areNamed ? entrant.name : 'swarm', peers, linkMbits: link?.mbits ?? null, stepMs },
      entrant,
      scenario: { ...scenario, peers, simulation: { ...simulation, links: { ...simulation.links, ...rates } } },
    };
  };
  return entrants.flatMap((entrant) =>
    entrant.isBaseline
      ? alone(entrant)
      : sizes.flatMap((peers) => orDefault(links).map((link) => swarm(entrant, peers, link))),
  );
}

function swarmName(peers: number, link: ComparedLink | null): string {
  return `${peers} peers${link ? ` at ${link.name}` : ''}`;
}

function notesOn(simulation: ScriptResults['simulation'], init: ScriptSettingInit): string[] {
  const { baseline, baselineStepMs, entrants } = init;
  const settings = entrants.flatMap(({ name, own, swept }) => {
    const fixed = assignmentTexts(Object.fromEntries(Object.entries(own).filter(([path]) => !(path in swept))));
    return fixed.length > 0 ? `The settings of ${name} are ${formatList(fixed)}.` : [];
  });
  const baselineStep = baselineStepMs === null ? "as long as a peer's" : `${baselineStepMs} ms`;
  const baselineNote = baseline
    ? `One machine ran ${join([...baseline])}${simulation === null ? '' : `, and each of its steps took ${baselineStep}`}.`
    : "One machine ran the same command as the only peer. If that reads only one site's data, pass --baseline.";
  return [
    simulation === null
      ? 'The peers were real processes, which shared this machine.'
      : `The clock and the network were simulated, with a latency of ${rangeText(simulation.latencyMs)} ms. Coding time was ${CODING_TEXTS[simulation.coding]}.`,
    ...(simulation?.faults.length ? [`The swarms had these faults: ${describeFaults(simulation.faults)}.`] : []),
    ...new Set(settings),
    ...(entrants.some(({ isBaseline }) => isBaseline) ? [baselineNote] : []),
  ];
}
