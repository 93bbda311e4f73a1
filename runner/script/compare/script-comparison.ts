import type { LoggedTarget } from '../../../scenarios/script-scenario.ts';
import type { ScriptSimulation, Simulation } from '../../../scenarios/simulation.ts';
import { formatBytes, formatList, formatSeconds } from '../../../src/support/format.ts';
import type { Point } from '../../report/curves.ts';
import { formatLogged, goalText } from '../../summary/logged-values.ts';
import { CODING_TEXTS, describeFaults, rangeText } from '../../summary/simulation-lines.ts';
import { spread } from '../../summary/summary.ts';

/** A smaller speed-up is within the usual difference between seeds. */
const MIN_SPEED_UP = 1.1;

export interface ComparedScriptRun {
  readonly seed: number;
  /** Null if the run has missed the target. */
  readonly timeToTargetSeconds: number | null;
  readonly bytesToTarget: number | null;
  readonly trainingSeconds: number;
  readonly finalScore: number;
  readonly warnings: readonly string[];
  /** See `ReportedScript`. */
  readonly hasSlowStart: boolean;
  readonly reportFile: string;
  /** The target's metric by seconds, as the median over the peers. */
  readonly curve: readonly Point[];
}

export interface ScriptSystem {
  readonly name: string;
  readonly peers: number;
  readonly linkMbits: number | null;
  readonly runs: readonly ComparedScriptRun[];
}

export interface ScriptComparison {
  readonly name: string;
  readonly target: LoggedTarget;
  /** Null for real peers. */
  readonly simulation:
    | (Pick<ScriptSimulation, 'coding' | 'faults'> &
        Pick<Simulation['links'], 'latencyMs'> & { readonly stepMs: number })
    | null;
  /** The first is one machine. */
  readonly systems: readonly ScriptSystem[];
}

/** Returns the median time to target. A miss counts as endless, so it is null unless most runs have reached the target. */
export function medianSecondsOf({ runs }: ScriptSystem): number | null {
  const times = runs.flatMap(({ timeToTargetSeconds }) => timeToTargetSeconds ?? []).sort((a, b) => a - b);
  const upper = times[runs.length >> 1];
  return upper === undefined ? null : (upper + times[(runs.length - 1) >> 1]!) / 2;
}

/** If one machine has missed the target, its whole training time gives a lower bound. */
function speedUpOf(system: ScriptSystem, alone: ScriptSystem): { factor: number; isLowerBound: boolean } | null {
  const seconds = medianSecondsOf(system);
  if (!seconds) return null;
  const bound = spread(alone.runs.map((run) => run.timeToTargetSeconds ?? run.trainingSeconds))!.median;
  return { factor: (medianSecondsOf(alone) ?? bound) / seconds, isLowerBound: medianSecondsOf(alone) === null };
}

/** Says in one sentence whether the swarm pays. */
export function scriptVerdict({ target, systems: [first, ...swarms] }: ScriptComparison): string {
  const [alone, goal] = [first!, goalText(target)];
  const aloneSeconds = medianSecondsOf(alone);
  if (aloneSeconds === 0) return `The untrained model already has ${goal}, so choose a harder target.`;
  const factorOf = (system: ScriptSystem) => speedUpOf(system, alone)?.factor ?? 0;
  const best = swarms.reduce((best, each) => (factorOf(each) > factorOf(best) ? each : best));
  const reaching = `${best.name} reach ${goal} in ${formatSeconds(medianSecondsOf(best))}`;
  if (factorOf(best) === 0) {
    if (aloneSeconds === null)
      return `Neither one machine nor a swarm reaches ${goal}, so train longer or choose an easier target.`;
    return `The swarm does not pay: only one machine reaches ${goal}, in ${formatSeconds(aloneSeconds)}.`;
  }
  if (factorOf(best) < MIN_SPEED_UP) {
    if (aloneSeconds === null)
      return `The swarm may pay: ${reaching}, and one machine needs more steps than the script takes.`;
    return `The swarm does not pay: at best, ${reaching}, and one machine in ${formatSeconds(aloneSeconds)}.`;
  }
  const losers = swarms.filter((each) => factorOf(each) < MIN_SPEED_UP).map(({ name }) => name);
  const exception = losers.length === 0 ? '' : `, but ${formatList(losers)} show no clear gain`;
  const factor = `${aloneSeconds === null ? 'more than ' : ''}${factorOf(best).toFixed(1)}`;
  return `The swarm pays: ${reaching}, ${factor} times as fast as one machine${exception}.`;
}

/** Returns a table with a header. */
export function scriptComparisonRows({ target, systems }: ScriptComparison): string[][] {
  const rows = systems.map((system) => {
    const { name, runs } = system;
    const [seconds, speedUp] = [medianSecondsOf(system), speedUpOf(system, systems[0]!)];
    return [
      name,
      seconds === null ? 'not reached' : formatSeconds(seconds),
      speedUp === null ? '–' : `${speedUp.isLowerBound ? '> ' : ''}${speedUp.factor.toFixed(2)}`,
      `${runs.filter((run) => run.timeToTargetSeconds !== null).length} of ${runs.length}`,
      formatLogged(spread(runs.map(({ finalScore }) => finalScore))!.median),
      formatBytes(spread(runs.flatMap(({ bytesToTarget }) => bytesToTarget ?? []))?.median ?? null),
    ];
  });
  return [['system', 'time to target', 'speed-up', 'reached', `final ${target.metric}`, 'sent to target'], ...rows];
}

/** Describes the method. */
export function scriptComparisonNotes({ simulation, systems }: ScriptComparison): string[] {
  const seeds = systems[0]!.runs.length;
  const warnings = [...new Set(systems.flatMap(({ runs }) => runs.flatMap((run) => run.warnings)))];
  return [
    simulation === null
      ? 'Real peers shared the cores of this machine.'
      : `Simulated with steps of ${simulation.stepMs} ms and a latency of ${rangeText(simulation.latencyMs)} ms. Coding was ${CODING_TEXTS[simulation.coding]}.`,
    ...(simulation?.faults.length ? [`The swarms' faults were ${describeFaults(simulation.faults)}.`] : []),
    `One machine is the same script with all the data. ${seeds === 1 ? 'There was one seed; pass --seeds for more.' : `Figures are medians of ${seeds} seeds.`}`,
    ...(systems.some(({ runs }) => runs.some((run) => run.hasSlowStart))
      ? ['Peers had to download the initial weights first; a fixed seed for the model avoids that.']
      : []),
    ...(warnings.length > 0 ? [`Peers warned of ${formatList(warnings)}; see their output in each run's folder.`] : []),
  ];
}

/** Returns the content of `compare.json`, which is a list if there are several step times. */
export function scriptComparisonJson(comparisons: readonly ScriptComparison[]): object {
  const all = comparisons.map((comparison) => ({
    ...comparison,
    verdict: scriptVerdict(comparison),
    systems: comparison.systems.map((system) => ({
      ...system,
      timeToTargetSeconds: medianSecondsOf(system),
      speedUp: speedUpOf(system, comparison.systems[0]!),
      runs: system.runs.map(({ curve: _, ...run }) => run),
    })),
  }));
  return all.length === 1 ? all[0]! : all;
}
