import type { ComparedWorkload, Comparison, Run, Setting, System, Trial } from './comparison.ts';
import { NOISE_DEVIATIONS, shortfallOf } from './crossing.ts';
import type { Progress } from './progress.ts';
import { mainResultOf } from './rows.ts';
import { isSettled } from './trimmed-mean.ts';

/** Runs every system of every setting with the same seeds. Returns null if a run is interrupted. */
export async function runGrid<R extends Run, Json>(
  workload: ComparedWorkload<R, Json>,
  progress: Progress,
): Promise<Comparison<Json>[] | null> {
  const { seeds, lengths } = workload;
  const runsPerSeed = Math.max(1, lengths.length);
  progress.expect(workload.systems * seeds * runsPerSeed);
  const comparisons: Comparison<Json>[] = [];
  for await (const setting of workload.settings(progress)) {
    const systems = setting.systems.map((system) => ({ ...system, seeds: [] as (R & Trial)[][] }));
    // The systems take turns, so that a temporary slowdown of the machine affects all of them.
    for (let turn = 0; turn < seeds; turn++) {
      for (const system of systems) {
        const times = system.seeds.map(
          (runs) => mainResultOf(runs, setting.target).seconds ?? Number.POSITIVE_INFINITY,
        );
        const isHopeless = workload.skipsHopeless && !system.isBaseline && isSettled(times, seeds);
        const runs = isHopeless ? [] : await runSeed(system, setting, setting.firstSeed + turn, lengths);
        if (runs === null) return null;
        if (!isHopeless) system.seeds.push(runs);
        progress.expect(runs.length - runsPerSeed);
      }
    }
    const sorted = systems.toSorted((a, b) => Number(b.isBaseline) - Number(a.isBaseline));
    comparisons.push({ ...setting, ...setting.review(sorted), lengths, systems: sorted });
  }
  return comparisons;
}

/** Tries one length after another, until all replicas clearly meet the target. */
async function runSeed<R extends Run>(
  system: System<R>,
  { target }: Pick<Setting, 'target'>,
  seed: number,
  lengths: readonly number[],
): Promise<(R & Trial)[] | null> {
  const runs: (R & Trial)[] = [];
  for (const length of orDefault(lengths)) {
    const run = await system.run(
      { seed, length },
      `${system.name}, seed ${seed}${length === null ? '' : `, length ${length}`}`,
    );
    if (run === null) return null;
    runs.push({ ...run, seed, length });
    if (
      run.replicas.every(
        ({ finalScore, finalNoise }) => shortfallOf(finalScore, target) + NOISE_DEVIATIONS * finalNoise <= 0,
      )
    )
      break;
  }
  return runs;
}

/** Returns the requested values, or `[null]` if there are none. Null selects the workload's own. */
export function orDefault<T>(requested: readonly T[]): readonly (T | null)[] {
  return requested.length > 0 ? requested : [null];
}

export function ascending(values: readonly number[] = []): number[] {
  return [...new Set(values)].sort((a, b) => a - b);
}
