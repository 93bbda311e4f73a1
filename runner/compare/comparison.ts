import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { RunWarning } from '../events/run-warnings.ts';
import type { Point } from '../results/report/curves.ts';
import type { ParameterRanges, ParameterValues } from './parameters.ts';
import type { Progress } from './progress.ts';

/** The name of the single machine in `--strategies` and `--set`. */
export const ONE_MACHINE = 'one-machine';

/** When a target was reached, in seconds. Scores are sparse and noisy, so the true time is only known to be in a range. */
export interface Crossing {
  /** Null if the target was missed. */
  readonly seconds: number | null;
  readonly earliest: number;
  /** Infinite if the target may have been missed. */
  readonly latest: number;
  /** Whether noise has widened the range. */
  readonly isNoisy: boolean;
}

/** The scores of those peers of a run that compress their replicas alike. */
export interface ReplicaResult extends Crossing {
  /** Null for a dense replica. */
  readonly replica: string | null;
  /** What all peers have sent and trained on until the target. */
  readonly bytes: number | null;
  readonly samples: number | null;
  readonly finalScore: number | null;
  /** The standard deviation of that score. */
  readonly finalNoise: number;
  /** The size of the final model's file, if one was saved. */
  readonly fileBytes: number | null;
  /** Set if that file exceeds the target's size, although the model meets the target's score. It then has no final score. */
  readonly isTooLarge?: boolean;
  readonly byTime: readonly Point[];
  readonly byBytes: readonly Point[];
}

export interface Run {
  /** The folder from which `murmur run` repeats it. */
  readonly folder: string;
  /** The first is the kind of replica that shard 0 has. */
  readonly replicas: readonly ReplicaResult[];
  /** The costs of the whole run, with `join` and `finish`. */
  readonly total: { readonly seconds: number; readonly bytes: number | null; readonly samples: number | null };
  /** The steps per peer that the run was planned for. */
  readonly steps: number;
  /** By step. Empty if they are not known. */
  readonly learningRates: readonly Point[];
  readonly samplesPerStep: number;
  readonly samplesPerSecond: number | null;
  readonly warningMessages: readonly Pick<RunWarning, 'code' | 'message'>[];
  /** The real time that the run took when it was measured. */
  readonly tookMs: number;
  /** Set if a time limit has ended the run, so that a longer one would not train more. */
  readonly isCutShort?: boolean;
  /** Set for a run of a single round of several steps, which cannot be shortened. */
  readonly isOneRound?: boolean;
  /** The length that it has trained, if whole rounds have made that clearly longer than the requested one. */
  readonly trainedLength?: number;
  /** The peak learning rate, if it is known. */
  readonly learningRate?: number;
  /** For a scenario that has run as written, the length after which its dense weights met the target. */
  readonly neededLength?: number | null;
}

export interface Trial {
  readonly seed: number;
  /** Null to run the workload as it is. */
  readonly length: number | null;
  /** The values of the parameters that are tuned. */
  readonly tuned?: ParameterValues;
}

/** What a tuner may vary, and how often. */
export interface SearchSpace {
  readonly ranges: ParameterRanges;
  readonly trials: number;
  /**
   * Favors a system: it is tuned on this many of the measured seeds, with more runs per trial, and more trials if it starts far
   * from its best values. Its parameters must not change the time of a step.
   */
  readonly favoredSeeds?: number;
}

/** One set of values that a tuner has tried. */
export interface TuningTrial {
  readonly parameters: ParameterValues;
  readonly runs: number;
  /** The estimated time to target. Null if the trial lost before any run had met the target. */
  readonly seconds: number | null;
  /** These three are of the shortest run that has met the target, or else of the longest. */
  readonly length: number | null;
  readonly finalScore: number | null;
  readonly folder: string | null;
  /** The error with which a run has failed. */
  readonly failure: string | null;
}

export interface Tuning {
  readonly ranges: ParameterRanges;
  readonly seed: number;
  readonly trials: readonly TuningTrial[];
  readonly best: ParameterValues;
  /** The estimated length with which the best trial meets the target, or null if it has none. */
  readonly length: number | null;
  /** The paths of the parameters whose changes have made no difference. */
  readonly withoutEffect: readonly string[];
}

export interface NamedTuning extends Tuning {
  /** That of the runner. */
  readonly name: string;
}

/** The lengths that a search may try, in the unit of `--lengths`. */
export interface LengthRange {
  readonly shortest: number;
  readonly isWhole: boolean;
  /** The length with which the workload runs as written. A script with a placeholder has none. */
  readonly own: number | null;
}

/** Trains a workload in one way. */
export interface Runner<R extends Run = Run> {
  readonly name: string;
  readonly range: LengthRange;
  /** It is tuned before its first seed, if there are any ranges. */
  readonly space?: SearchSpace;
  /** Trains, unless the run is cached. Throws `Interrupted`. */
  run(trial: Trial, label: string): Promise<R>;
}

/** The place of a system in a sweep. */
export interface SweepPoint {
  /** What the system has in common with others in the sweep, such as its strategy. */
  readonly series: string;
  readonly peers: number;
  /** Null unless `--links` has set it, and for one machine. */
  readonly linkMbits: number | null;
  /** Null unless it is simulated and known. */
  readonly stepMs: number | null;
}

/** One machine, a swarm or a strategy. */
export interface System<R extends Run = Run> {
  readonly name: string;
  /** Whether it is the one machine that the others have to beat. */
  readonly isBaseline: boolean;
  readonly point: SweepPoint;
  /** The values that `--set` has given it. */
  readonly parameters?: ParameterValues;
  /** Those of them that come from a list. */
  readonly swept?: ParameterValues;
  /** Whether it runs only after the others have their verdict. */
  readonly isDeferred?: boolean;
  /** A swarm trains all kinds of replica at once, but one machine needs a runner for each. */
  readonly runners: readonly Runner<R>[];
}

export interface MeasuredSystem<R extends Run = Run> extends Omit<System, 'runners'> {
  /** The runs of each seed. Those of one runner are ordered by length. */
  readonly seeds: readonly (readonly (R & Trial)[])[];
  /** The runs of the workload as written, from which the searches have started. */
  readonly firstRuns: readonly R[];
  /** One for each runner that is tuned. */
  readonly tunings: readonly NamedTuning[];
}

/** Something other than speed that can explain a result. */
export interface Doubt {
  readonly code: string;
  readonly reason: string;
  /** What the user has to change before running the command again, if anything. */
  readonly advice?: string;
  /** The flags that would settle it. False removes a flag. */
  readonly flags: Readonly<Record<string, string | boolean>>;
  /** Whether the script has to take `{length}`, so that its lengths can be searched. */
  readonly needsPlaceholder?: boolean;
  /** The system whose result is in doubt. Defaults to all. */
  readonly system?: string;
  /** Whether it can only make that system look faster than it is. */
  readonly onlyFlatters?: boolean;
  /** Whether the time of one machine means so little that no speed-up may be shown. */
  readonly voidsSpeedUp?: boolean;
}

/** What only a workload's adapter knows about its runs. */
export interface Review<Json = object> {
  readonly doubts: readonly Doubt[];
  readonly warnings: readonly string[];
  /** Sentences on the method. */
  readonly notes: readonly string[];
  /** The keys of `compare.json` that are specific to this kind of workload. */
  readonly json: Json;
}

/** Systems that train one workload under the same conditions. */
export interface Setting<R extends Run = Run, Json = object> {
  /** The name of the scenario or the script. */
  readonly name: string;
  readonly title: string;
  readonly target: LoggedTarget;
  readonly firstSeed: number;
  /** What the runs' samples count. */
  readonly unit: 'samples' | 'steps';
  /** What a length counts. Only a script knows that of its own. */
  readonly lengthUnit: 'epochs' | 'samples' | null;
  /** That of a script, which takes its length as an argument. */
  readonly command?: readonly string[];
  readonly systems: readonly System<R>[];
  review(systems: readonly MeasuredSystem<R>[]): Review<Json>;
}

/** Which runs a comparison makes. */
export interface TrialPlan {
  /** Null to add seeds until the verdict is clear. */
  readonly seeds: number | null;
  /** In ascending order. Only complete runs count, unless the list is empty. */
  readonly lengths: readonly number[] | 'searched';
  /** The real time in one setting after which no more seeds are added. */
  readonly maxMinutes: number;
  /** Whether seeds are also added to a clear verdict, until its times are precise. */
  readonly refines: boolean;
  /** Whether a replica's remaining seeds are skipped once it has too many misses for a mean. */
  readonly skipsHopeless: boolean;
}

/** What an adapter makes of a scenario of the trainer, or of a script. */
export interface ComparedWorkload<R extends Run = Run, Json = object> {
  /** It holds the runs, `compare.json` and `compare.html`. */
  readonly folder: string;
  readonly plan: TrialPlan;
  /** The number of systems in all settings together. */
  readonly systems: number;
  /**
   * How many runs the workload makes at once. If it is set, all searches start together, and the workload queues their runs.
   * Otherwise, one search follows another.
   */
  readonly jobs?: number;
  /**
   * Prepares each setting in turn. Unless there are `jobs`, it may release one when the next is requested.
   *
   * @param failed Aborts when a search has failed, so that the others should stop.
   */
  settings(progress: Progress, failed: AbortSignal): AsyncIterable<Setting<R, Json>>;
  /** Called after the last run. */
  close?(): Promise<void>;
}

/** The runs of one setting. */
export interface Comparison<Json = object> extends Omit<Setting, 'systems' | 'review'>, Review<Json> {
  readonly plan: TrialPlan;
  /** Whether the runs have used up `maxMinutes`. */
  readonly isOutOfTime: boolean;
  readonly systems: readonly MeasuredSystem[];
}

/** The options of `murmur compare` that all workloads take. See `CompareOptions`. */
export interface GridOptions {
  readonly seed?: number | undefined;
  readonly seeds?: number | undefined;
  readonly lengths?: readonly number[] | undefined;
  readonly maxMinutes?: number | undefined;
  readonly links?: readonly string[] | undefined;
  readonly steps?: readonly string[] | undefined;
  readonly strategies?: readonly string[] | undefined;
  readonly set?: readonly string[] | undefined;
  readonly tune?: boolean | undefined;
  readonly trials?: number | undefined;
  readonly mode?: 'simulated' | 'real' | 'hosts' | undefined;
  readonly fresh?: boolean | undefined;
  readonly out?: string | undefined;
}
