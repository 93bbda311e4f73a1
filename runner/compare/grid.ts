import type { ComparedWorkload, Comparison, GridOptions, Run, Setting, TrialPlan } from './comparison.ts';
import { parseLinks } from './links.ts';
import { DEFAULT_MINUTES } from './more-seeds.ts';
import type { Progress } from './progress.ts';
import { MAX_SEEDS } from './remedies.ts';
import { runsPerSystem, SettingRuns } from './setting-runs.ts';
import { parseSteps } from './step-times.ts';
import { concurrently, inSequence } from './tasks.ts';
import { DEFAULT_TRIALS } from './tuning/tune.ts';

/**
 * Runs every system of every setting with the same seeds. Throws `Interrupted`.
 *
 * @param onFirstResult Called with all results so far, before deferred systems start.
 */
export async function runGrid<R extends Run, Json extends object>(
  workload: ComparedWorkload<R, Json>,
  progress: Progress,
  onFirstResult: (comparisons: readonly Comparison<Json>[]) => Promise<void>,
): Promise<Comparison<Json>[]> {
  const { plan, jobs } = workload;
  const failed = new AbortController();
  const runTasks = jobs === undefined ? inSequence : concurrently(failed);
  const comparisons: Comparison<Json>[] = [];
  let laterSystems = workload.systems;
  progress.expect(() => laterSystems * runsPerSystem(plan));
  const settle = async (settings: readonly Setting<R, Json>[]) => {
    const all = settings.map((setting) => new SettingRuns(setting, plan, progress, runTasks));
    const systems = settings.flatMap((setting) => setting.systems);
    laterSystems -= systems.length;
    if (systems.some(({ isDeferred }) => isDeferred)) {
      const first = await runTasks(all, (runs) => runs.settle(({ isDeferred }) => !isDeferred));
      await onFirstResult([...comparisons, ...first]);
    }
    comparisons.push(...(await runTasks(all, (runs) => runs.settle(() => true))));
  };
  try {
    const waiting: Setting<R, Json>[] = [];
    for await (const setting of workload.settings(progress, failed.signal)) {
      if (jobs === undefined) await settle([setting]);
      else waiting.push(setting);
    }
    await settle(waiting);
    return comparisons;
  } finally {
    await workload.close?.();
  }
}

/** Says what a comparison decides by itself, and within which budget. Null if the flags decide everything. */
export function planText({ seeds, lengths, maxMinutes }: TrialPlan): string | null {
  const sentences = [
    ...(lengths === 'searched' ? ["Searching for each system's shortest run that meets the target."] : []),
    ...(seeds === null
      ? [
          `Adding seeds until the verdict is clear: at most ${MAX_SEEDS}, and none after ${maxMinutes} min (--max-minutes).`,
        ]
      : []),
  ];
  return sentences.length === 0 ? null : sentences.join(' ');
}

/** Parses the options that all workloads take, and adds their defaults. Throws CONFIG_INVALID. */
export function gridOf(options: GridOptions) {
  const { seeds = null, maxMinutes = DEFAULT_MINUTES, trials = DEFAULT_TRIALS, out = 'runs', fresh = false } = options;
  const links = [...new Set(options.links)].flatMap(parseLinks);
  const steps = orDefault([...new Set(options.steps)].flatMap(parseSteps));
  return { seeds, maxMinutes, trials, out, fresh, links, steps, listed: ascending(options.lengths) };
}

/** Returns the requested values, or `[null]` if there are none. Null selects the workload's own. */
export function orDefault<T>(requested: readonly T[]): readonly (T | null)[] {
  return requested.length > 0 ? requested : [null];
}

export function ascending(values: readonly number[] = []): number[] {
  return [...new Set(values)].sort((a, b) => a - b);
}
