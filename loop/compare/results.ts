import type { MeasuredSystem } from '../../runner/compare/comparison.ts';
import type { SpeedUp } from '../../runner/compare/contrast.ts';
import { mainResultOf } from '../../runner/compare/rows.ts';
import { spread } from '../../runner/results/summary/summary.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { ScriptSimulation } from '../../src/config/simulation.ts';
import type { MeasuredScript } from './measure-script.ts';

/** The keys of `compare.json` that only a script has. */
export interface ScriptResults {
  /** The scenario's name, or else the script's. */
  readonly name: string;
  readonly target: LoggedTarget;
  /** Null for real peers. */
  readonly simulation:
    | (Pick<ScriptSimulation, 'coding' | 'faults'> &
        Pick<ScriptSimulation['links'], 'latencyMs'> & { readonly stepMs: number })
    | null;
  /** One machine comes first, if it is compared. */
  readonly systems: readonly ScriptSystemResult[];
}

/** The results of the kind of replica that shard 0 has. */
export interface ScriptSystemResult {
  readonly name: string;
  readonly strategy: string;
  readonly peers: number;
  readonly linkMbits: number | null;
  /** The median, or null unless most runs have reached the target. */
  readonly timeToTargetSeconds: number | null;
  /** The ratio of those medians. Null without one machine. */
  readonly speedUp: SpeedUp | null;
  /** One for each seed. */
  readonly runs: readonly {
    readonly seed: number;
    readonly timeToTargetSeconds: number | null;
    readonly bytesToTarget: number | null;
    readonly trainingSeconds: number;
    readonly finalScore: number | null;
    readonly warnings: readonly string[];
    readonly hasSlowStart: boolean;
    readonly reportFile: string;
  }[];
}

export function systemResults(
  systems: readonly (MeasuredSystem<MeasuredScript> & Pick<ScriptSystemResult, 'strategy'>)[],
  target: LoggedTarget,
): ScriptSystemResult[] {
  const results = systems.map(({ name, strategy, point: { peers, linkMbits }, seeds }) => {
    const runs = seeds.map((each) => {
      const { run, seconds, bytes, finalScore } = mainResultOf(each, target);
      const { seed, summary, hasSlowStart, reportFile } = run;
      return {
        seed,
        timeToTargetSeconds: seconds,
        bytesToTarget: bytes,
        trainingSeconds: summary.trainingSeconds ?? 0,
        finalScore,
        warnings: summary.warnings,
        hasSlowStart,
        reportFile,
      };
    });
    const { median } = spread(runs.map((run) => run.timeToTargetSeconds ?? Number.POSITIVE_INFINITY))!;
    return { name, strategy, peers, linkMbits, runs, timeToTargetSeconds: Number.isFinite(median) ? median : null };
  });
  const { timeToTargetSeconds: alone, runs } = results[0]!;
  const bound = alone ?? spread(runs.map((run) => run.timeToTargetSeconds ?? run.trainingSeconds))!.median;
  return results.map((each) => ({
    ...each,
    speedUp:
      systems[0]!.isBaseline && each.timeToTargetSeconds
        ? { factor: bound / each.timeToTargetSeconds, isLowerBound: alone === null }
        : null,
  }));
}
