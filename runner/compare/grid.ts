import type { ComparedWorkload, Comparison, Run, Runner, Setting, System, Trial, TrialPlan } from './comparison.ts';
import { MIN_QUOTED_SEEDS, REFINING_MINUTES, unsettledSystems } from './more-seeds.ts';
import type { Progress } from './progress.ts';
import { MAX_SEEDS } from './remedies.ts';
import { rowsOf } from './rows.ts';
import { runLengths, searchLengths, type Train } from './seed-runs.ts';

/** The runs that a search usually takes. It only serves the estimate of the remaining time. */
const RUNS_PER_SEARCH = 4;
const MINUTE_MS = 60_000;

/** Unwinds a comparison whose run has been interrupted. */
export class Interrupted extends Error {}

/**
 * Runs every system of every setting with the same seeds. Throws `Interrupted`.
 *
 * @param onFirstResult Called with all results so far, before a setting's deferred systems start.
 */
export async function runGrid<R extends Run, Json extends object>(
  workload: ComparedWorkload<R, Json>,
  progress: Progress,
  onFirstResult: (comparisons: readonly Comparison<Json>[]) => Promise<void>,
): Promise<Comparison<Json>[]> {
  const comparisons: Comparison<Json>[] = [];
  let laterSystems = workload.systems;
  for await (const setting of workload.settings(progress)) {
    laterSystems -= setting.systems.length;
    const runs = new SettingRuns(setting, workload.plan, progress, laterSystems);
    const first = setting.systems.filter(({ isDeferred }) => !isDeferred);
    if (first.length < setting.systems.length) await onFirstResult([...comparisons, await runs.settle(first)]);
    comparisons.push(await runs.settle(setting.systems));
  }
  return comparisons;
}

interface RunningSystem<R extends Run> extends System<R> {
  readonly seeds: (R & Trial)[][];
  /** By runner. */
  readonly firstRuns: R[];
}

/** The runs of one setting. */
class SettingRuns<R extends Run, Json extends object> {
  readonly #setting: Setting<R, Json>;
  readonly #plan: TrialPlan;
  readonly #progress: Progress;
  /** The number of systems in the settings that follow. */
  readonly #laterSystems: number;
  /** One machine comes first, so that the others know the time to beat. */
  readonly #all: readonly RunningSystem<R>[];
  #systems: readonly RunningSystem<R>[] = [];
  /** Reused runs count too, so that the same command gives the same result again. */
  #spentMs = 0;

  constructor(setting: Setting<R, Json>, plan: TrialPlan, progress: Progress, laterSystems: number) {
    this.#setting = setting;
    this.#plan = plan;
    this.#progress = progress;
    this.#laterSystems = laterSystems;
    this.#all = setting.systems
      .map((system) => ({ ...system, seeds: [], firstRuns: [] }))
      .sort((a, b) => Number(b.isBaseline) - Number(a.isBaseline));
  }

  /** Gives some systems the seeds that they need. Each call has the whole budget. */
  async settle(systems: readonly System<R>[]): Promise<Comparison<Json>> {
    this.#systems = this.#all.filter(({ name }) => systems.some((system) => system.name === name));
    this.#spentMs = 0;
    // The systems take turns, so that a temporary slowdown of the machine affects all of them.
    for (let turn = 0; ; turn++) {
      const due = this.#dueSystems(turn);
      if (due.length === 0) return this.#comparison();
      for (const system of due) await this.#runSeed(system, due);
    }
  }

  #dueSystems(turn: number): readonly RunningSystem<R>[] {
    const { seeds, maxMinutes } = this.#plan;
    const unstarted = this.#systems.filter((system) => system.seeds.length === 0);
    if (unstarted.length > 0) return unstarted;
    const comparison = this.#comparison();
    if (seeds !== null) {
      const hopeful = rowsOf(comparison).filter(({ isHopeless }) => !isHopeless);
      return this.#systems.filter((each) => each.seeds.length < seeds && hopeful.some(({ system }) => system === each));
    }
    if (comparison.isOutOfTime) return [];
    const afterNextTurnMs = (this.#spentMs * (turn + 1)) / Math.max(1, turn);
    const mayRefine = afterNextTurnMs <= MINUTE_MS * Math.min(REFINING_MINUTES, maxMinutes);
    const names = unsettledSystems(comparison, mayRefine);
    return this.#systems.filter(({ name }) => names.has(name));
  }

  async #runSeed(system: RunningSystem<R>, due: readonly RunningSystem<R>[]): Promise<void> {
    const { target, firstSeed } = this.#setting;
    const { lengths } = this.#plan;
    const seed = firstSeed + system.seeds.length;
    const rows = rowsOf({ systems: this.#systems, target, plan: this.#plan });
    const secondsToBeat = (replica: string | null) =>
      rows.find((row) => row.system.isBaseline && row.replica === replica)?.results.find(({ run }) => run.seed === seed)
        ?.seconds ?? null;
    const runs: (R & Trial)[] = [];
    let runsLeft = this.#estimateRuns(due.slice(due.indexOf(system)));
    for (const [index, runner] of system.runners.entries()) {
      const train: Train<R> = (length) => {
        this.#progress.expectRemaining(Math.max(1, runsLeft--));
        return this.#train(runner, { seed, length });
      };
      if (lengths !== 'searched') {
        runs.push(...(await runLengths(train, lengths, target)));
        continue;
      }
      const { range } = runner;
      if (range.own !== null) system.firstRuns[index] ??= await train(null);
      const own = rows.filter((row) => row.system === system);
      const init = { target, range, firstRun: system.firstRuns[index], rows: own, secondsToBeat };
      runs.push(...(await searchLengths(train, { ...init, isOutOfTime: () => this.#isOutOfTime })));
    }
    system.seeds.push(runs);
  }

  async #train(runner: Runner<R>, trial: Trial): Promise<R & Trial> {
    const { seed, length } = trial;
    const { lengthUnit } = this.#setting;
    const lengthText =
      lengthUnit === null ? `length ${length}` : `${length} ${length === 1 ? lengthUnit.slice(0, -1) : lengthUnit}`;
    const run = await runner.run(trial, `${runner.name}, seed ${seed}${length === null ? '' : `, ${lengthText}`}`);
    if (run === null) throw new Interrupted();
    this.#spentMs += run.tookMs;
    return { ...run, ...trial };
  }

  /** @param due The systems that have yet to run in this turn. */
  #estimateRuns(due: readonly RunningSystem<R>[]): number {
    const { seeds, lengths, refines } = this.#plan;
    const planned = seeds ?? (refines ? MIN_QUOTED_SEEDS : 1);
    const searches = this.#all.reduce(
      (sum, system) =>
        sum + system.runners.length * Math.max(Number(due.includes(system)), planned - system.seeds.length),
      this.#laterSystems * planned,
    );
    return searches * (lengths === 'searched' ? RUNS_PER_SEARCH : Math.max(1, lengths.length));
  }

  get #isOutOfTime(): boolean {
    return this.#spentMs >= MINUTE_MS * this.#plan.maxMinutes;
  }

  #comparison(): Comparison<Json> {
    const [systems, plan] = [this.#systems, this.#plan];
    return { ...this.#setting, ...this.#setting.review(systems), plan, isOutOfTime: this.#isOutOfTime, systems };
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

/** Returns the requested values, or `[null]` if there are none. Null selects the workload's own. */
export function orDefault<T>(requested: readonly T[]): readonly (T | null)[] {
  return requested.length > 0 ? requested : [null];
}

export function ascending(values: readonly number[] = []): number[] {
  return [...new Set(values)].sort((a, b) => a - b);
}
