import { sum } from '../results/report/over-peers.ts';
import type { Comparison, NamedTuning, Run, Runner, Setting, System, Trial, TrialPlan } from './comparison.ts';
import { MIN_QUOTED_SEEDS, REFINING_MINUTES, unsettledSystems } from './more-seeds.ts';
import { parametersText } from './parameters.ts';
import type { Progress } from './progress.ts';
import { baselineOf, type Row, rowsOf } from './rows.ts';
import { runLengths, searchLengths, type Train } from './seed-runs.ts';
import { inSequence, type RunTasks } from './tasks.ts';
import { tune } from './tuning/tune.ts';

/** The runs that a search usually takes. It only serves the estimate of the remaining time. */
const RUNS_PER_SEARCH = 4;
const RUNS_PER_TRIAL = 2;
const MINUTE_MS = 60_000;

const plannedSeeds = ({ seeds, refines }: TrialPlan) => seeds ?? (refines ? MIN_QUOTED_SEEDS : 1);
const runsPerSeed = ({ lengths }: TrialPlan) =>
  lengths === 'searched' ? RUNS_PER_SEARCH : Math.max(1, lengths.length);

/** Estimates how many runs a system needs. */
export function runsPerSystem(plan: TrialPlan): number {
  return plannedSeeds(plan) * runsPerSeed(plan);
}

interface RunningSystem<R extends Run> extends System<R> {
  readonly seeds: (R & Trial)[][];
  /** By runner. */
  readonly firstRuns: R[];
  readonly tunings: NamedTuning[];
  /** The number of seeds that have been scheduled. */
  scheduled: number;
}

/**
 * The runs of one setting. Systems get their seeds in turns. What a turn runs depends only on the results of earlier turns and
 * of one machine, so it does not matter how many runs are made at once.
 */
export class SettingRuns<R extends Run, Json extends object> {
  readonly #setting: Setting<R, Json>;
  readonly #plan: TrialPlan;
  readonly #runTasks: RunTasks;
  /** One machine comes first, so that the others know the time to beat. */
  readonly #all: readonly RunningSystem<R>[];
  #systems: readonly RunningSystem<R>[] = [];
  /** The estimated runs that each search of this turn has left. */
  readonly #searches = new Set<{ runsLeft: number }>();
  /** The sum of the runs' durations. Reused runs count too, so that the same command gives the same result again. */
  #spentMs = 0;
  #isSettled = false;

  constructor(setting: Setting<R, Json>, plan: TrialPlan, progress: Progress, runTasks: RunTasks) {
    this.#setting = setting;
    this.#plan = plan;
    this.#runTasks = runTasks;
    this.#all = setting.systems
      .map((system) => ({ ...system, seeds: [], firstRuns: [], tunings: [], scheduled: 0 }))
      .sort((a, b) => Number(b.isBaseline) - Number(a.isBaseline));
    progress.expect(() => this.#estimateRuns());
  }

  /** Gives some systems the seeds that they need. Each call has the whole budget. */
  async settle(includes: (system: System<R>) => boolean): Promise<Comparison<Json>> {
    this.#systems = this.#all.filter(includes);
    this.#spentMs = 0;
    // The systems take turns, so that a temporary slowdown of the machine affects all of them.
    for (let turn = 0; ; turn++) {
      const due = this.#dueSystems(turn);
      if (due.length > 0) await this.#runTurn(due);
      else break;
    }
    this.#isSettled = this.#systems.length === this.#all.length;
    return this.#comparison();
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

  async #runTurn(due: readonly RunningSystem<R>[]): Promise<void> {
    await this.#runTasks(
      due.filter(({ seeds }) => seeds.length === 0),
      async (system) => {
        const tunings = await this.#runTasks(system.runners, (runner) => this.#tune(runner));
        system.tunings.push(...tunings.filter((tuning) => tuning !== null));
      },
    );
    const earlier = this.#rows;
    const turns = due.map((system) => {
      const rows = earlier.filter((row) => row.system === system);
      const count = this.#seedsInTurn(system, rows);
      const seeds = Array.from({ length: count }, (_, k) => this.#setting.firstSeed + system.seeds.length + k);
      return { system, rows, seeds };
    });
    const baselines: Promise<unknown>[] = [];
    await this.#runTasks(turns, ({ system, rows, seeds }) => {
      const secondsToBeat = async (seed: number, replica: string | null) => {
        if (system.isBaseline) return null;
        await Promise.all(baselines);
        const row = baselineOf({ system, replica }, this.#rows);
        return row?.results.find(({ run }) => run.seed === seed)?.seconds ?? null;
      };
      const running = this.#runTasks(seeds, (seed) =>
        this.#runSeed(system, seed, rows, (replica) => secondsToBeat(seed, replica)),
      ).then((runs) => system.seeds.push(...runs));
      if (system.isBaseline) baselines.push(running);
      return running;
    });
  }

  /** A system that has met the target with its first seed gets all of the other requested seeds at once, if they can run together. */
  #seedsInTurn({ seeds }: RunningSystem<R>, rows: readonly Row<R>[]): number {
    const hasMissed = rows.some(({ results }) => results.some(({ seconds }) => seconds === null));
    const isAtOnce = this.#runTasks !== inSequence && seeds.length > 0 && !hasMissed;
    return isAtOnce && this.#plan.seeds !== null ? this.#plan.seeds - seeds.length : 1;
  }

  async #runSeed(
    system: RunningSystem<R>,
    seed: number,
    rows: readonly Row<R>[],
    secondsToBeat: (replica: string | null) => Promise<number | null>,
  ): Promise<(R & Trial)[]> {
    const { target } = this.#setting;
    const { lengths } = this.#plan;
    system.scheduled++;
    const searches = system.runners.map((runner) => ({ runner, runsLeft: runsPerSeed(this.#plan) }));
    for (const search of searches) this.#searches.add(search);
    const runs = await this.#runTasks(searches, async (search, index) => {
      const { runner } = search;
      const tuning = system.tunings.find(({ name }) => name === runner.name);
      const train: Train<R> = async (length) => {
        const run = await this.#train(runner, { seed, length, ...(tuning && { tuned: tuning.best }) }, `seed ${seed}`);
        search.runsLeft = Math.max(1, search.runsLeft - 1);
        this.#spentMs += run.tookMs;
        return run;
      };
      try {
        if (lengths !== 'searched') return await runLengths(train, lengths, target);
        const { range } = runner;
        if (range.own !== null) system.firstRuns[index] ??= await train(null);
        const init = {
          target,
          range,
          firstRun: system.firstRuns[index],
          rows,
          tunedLength: tuning?.length,
          secondsToBeat,
        };
        return await searchLengths(train, { ...init, isOutOfTime: () => this.#isOutOfTime });
      } finally {
        this.#searches.delete(search);
      }
    });
    return runs.flat();
  }

  /** Tuning does not count toward the budget, which is for seeds. */
  async #tune(runner: Runner<R>): Promise<NamedTuning | null> {
    const { name, space, range } = runner;
    if (space === undefined || Object.keys(space.ranges).length === 0) return null;
    const { target, firstSeed } = this.#setting;
    const runsPerTrial = Math.min(RUNS_PER_TRIAL, runsPerSeed(this.#plan));
    const search = { runsLeft: space.trials * runsPerTrial };
    this.#searches.add(search);
    const train = (trial: Required<Trial>, number: number) => {
      search.runsLeft = Math.min(search.runsLeft, Math.max(1, space.trials - number + 1) * runsPerTrial);
      const seed = space.favoredSeeds ? `, seed ${trial.seed}` : '';
      return this.#train(runner, trial, `trial ${number} (${parametersText(trial.tuned)})${seed}`);
    };
    try {
      return { name, ...(await tune({ space, target, range, plan: this.#plan, firstSeed, train })) };
    } finally {
      this.#searches.delete(search);
    }
  }

  async #train(runner: Runner<R>, trial: Trial, purpose: string): Promise<R & Trial> {
    const label = `${runner.name}, ${purpose}${lengthText(trial.length, this.#setting.lengthUnit)}`;
    return { ...(await runner.run(trial, label)), ...trial };
  }

  #estimateRuns(): number {
    if (this.#isSettled) return 0;
    const planned = plannedSeeds(this.#plan);
    const later = sum(this.#all.map(({ runners, scheduled }) => runners.length * Math.max(0, planned - scheduled)));
    return later * runsPerSeed(this.#plan) + sum([...this.#searches].map(({ runsLeft }) => runsLeft));
  }

  get #rows(): Row<R>[] {
    return rowsOf({ systems: this.#systems, target: this.#setting.target, plan: this.#plan });
  }

  get #isOutOfTime(): boolean {
    return this.#spentMs >= MINUTE_MS * this.#plan.maxMinutes;
  }

  #comparison(): Comparison<Json> {
    const [systems, plan] = [this.#systems, this.#plan];
    return { ...this.#setting, ...this.#setting.review(systems), plan, isOutOfTime: this.#isOutOfTime, systems };
  }
}

/** Returns the end of a run's label, such as `, 3 epochs`. */
function lengthText(length: number | null, unit: Setting['lengthUnit']): string {
  if (length === null) return '';
  return unit === null ? `, length ${length}` : `, ${length} ${length === 1 ? unit.slice(0, -1) : unit}`;
}
