import { join } from 'shlex';
import type { Runner, Setting, TrialPlan } from '../../runner/compare/comparison.ts';
import { orDefault } from '../../runner/compare/grid.ts';
import { LENGTH_PLACEHOLDER } from '../../runner/compare/lengths.ts';
import type { ComparedLink } from '../../runner/compare/links.ts';
import { completedText, type Progress, reachedText } from '../../runner/compare/progress.ts';
import { goalText } from '../../runner/results/summary/logged-values.ts';
import { CODING_TEXTS, describeFaults, rangeText } from '../../runner/results/summary/simulation-lines.ts';
import { requireLogged } from '../results/logged-target.ts';
import { runNameOf, type ScriptScenario } from '../script/script-scenario.ts';
import { DEFAULT_SEED } from '../simulator/simulate-script.ts';
import { cachedScript, type ScriptContext } from './cached-run.ts';
import { type Assumptions, doubtsOf, warningsOf } from './doubts.ts';
import { type MeasuredScript, measureScript } from './measure-script.ts';
import { type ScriptResults, systemResults } from './results.ts';

/** A search takes a target that such a long run has not logged for a wrong name. */
const MAX_UNSCORED_STEPS = 1000;

export interface ScriptSettingInit extends Omit<Assumptions, 'hasBaseline'> {
  readonly scenario: ScriptScenario;
  readonly baseline: readonly string[] | undefined;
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

interface Contestant {
  readonly name: string;
  readonly linkMbits: number | null;
  readonly scenario: ScriptScenario;
}

/** One machine and each swarm on each link, with one step time. */
export function scriptSetting(
  context: ScriptContext,
  progress: Progress,
  init: ScriptSettingInit,
): Setting<MeasuredScript, ScriptResults> {
  const { scenario, target, baseline, stepMs, lengths } = init;
  const { coding, faults, links } = scenario.simulation;
  const simulation = stepMs === null ? null : { stepMs, latencyMs: links.latencyMs, coding, faults };
  const contestants = contestantsOf(init);
  const runnerOf = ({ name, scenario }: Contestant): Runner<MeasuredScript> => ({
    name,
    range: { shortest: 1, isWhole: true, own: null },
    async run({ seed, length }, label) {
      const script = await cachedScript(context, { ...withLength(scenario, length), seed }, label);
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
    title: `${name}: time to ${goalText(target)}${stepMs === null ? '' : `, with steps of ${stepMs} ms`}`,
    target,
    unit: 'steps',
    firstSeed: scenario.seed ?? DEFAULT_SEED,
    lengthUnit: null,
    command: scenario.command,
    systems: contestants.map((contestant) => ({
      name: contestant.name,
      isBaseline: contestant.scenario.peers === 1,
      point: {
        series: contestant.scenario.peers === 1 ? contestant.name : 'swarm',
        peers: contestant.scenario.peers,
        linkMbits: contestant.linkMbits,
        stepMs,
      },
      runners: [runnerOf(contestant)],
    })),
    review(systems) {
      const described = systems.map((system, index) => ({
        ...system,
        ...contestants[index]!,
        peers: contestants[index]!.scenario.peers,
      }));
      return {
        doubts: doubtsOf(systems, assumptions),
        warnings: warningsOf(systems, assumptions),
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
  const { scenario, baseline, peers: sizes, links, stepMs, baselineStepMs } = init;
  const simulation = {
    ...scenario.simulation,
    step: { ...scenario.simulation.step, ms: stepMs ?? ('measured' as const) },
  };
  const swarms = sizes.flatMap((peers) =>
    orDefault(links).map((link) => {
      const rates = link && { uplinkMbits: link.mbits, downlinkMbits: link.mbits };
      return {
        name: `${peers} peers${link ? ` at ${link.name}` : ''}`,
        linkMbits: link?.mbits ?? null,
        scenario: { ...scenario, peers, simulation: { ...simulation, links: { ...simulation.links, ...rates } } },
      };
    }),
  );
  // The swarm has to beat its fastest machine.
  const slowness = Math.min(...[simulation.step.slowness].flat());
  const step = { ...simulation.step, ms: baselineStepMs ?? simulation.step.ms, slowness };
  const alone = {
    ...scenario,
    command: [...(baseline ?? scenario.command)],
    peers: 1,
    budget: null,
    simulation: { ...simulation, step, faults: [] },
  };
  return [{ name: 'one machine', linkMbits: null, scenario: alone }, ...swarms];
}

function notesOn(simulation: ScriptResults['simulation'], { baseline, baselineStepMs }: ScriptSettingInit): string[] {
  const baselineStep = baselineStepMs === null ? "as long as a peer's" : `${baselineStepMs} ms`;
  return [
    simulation === null
      ? 'The peers were real processes, which shared this machine.'
      : `The clock and the network were simulated, with a latency of ${rangeText(simulation.latencyMs)} ms. Coding time was ${CODING_TEXTS[simulation.coding]}.`,
    ...(simulation?.faults.length ? [`The swarms had these faults: ${describeFaults(simulation.faults)}.`] : []),
    baseline
      ? `One machine ran ${join([...baseline])}${simulation === null ? '' : `, and each of its steps took ${baselineStep}`}.`
      : "One machine ran the same command as the only peer. If that reads only one site's data, pass --baseline.",
  ];
}
