import type { LoggedTarget } from '../../scenarios/script-scenario.ts';
import type { Point } from '../report/curves.ts';
import type { Progress } from './progress.ts';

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
  readonly byTime: readonly Point[];
  readonly byBytes: readonly Point[];
}

export interface Run {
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
  /** The codes of the peers' warnings. */
  readonly warnings: readonly string[];
}

export interface Trial {
  readonly seed: number;
  /** Null to run the workload as it is. */
  readonly length: number | null;
}

/** One way to train a workload, such as one machine, a swarm or a strategy. */
export interface System<R extends Run = Run> {
  readonly name: string;
  /** Whether it is the one machine that the others have to beat. */
  readonly isBaseline: boolean;
  /** Trains, unless the run is cached. Returns null if interrupted. */
  run(trial: Trial, label: string): Promise<R | null>;
}

export interface MeasuredSystem<R extends Run = Run> extends Omit<System, 'run'> {
  /** The runs of each seed, from the shortest. */
  readonly seeds: readonly (readonly (R & Trial)[])[];
}

/** Something other than speed that can explain a result. */
export interface Doubt {
  readonly code: string;
  readonly reason: string;
  /** What the user has to change before running the command again, if anything. */
  readonly advice?: string;
  /** The flags that would settle it. See `commandWith`. */
  readonly flags: Readonly<Record<string, string | true>>;
  /** The system whose result is in doubt. Defaults to all. */
  readonly system?: string;
  /** Whether it can only make that system look faster than it is. */
  readonly onlyFlatters?: boolean;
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
  readonly title: string;
  readonly target: LoggedTarget;
  readonly firstSeed: number;
  /** What the runs' samples count. */
  readonly unit: 'samples' | 'steps';
  /** The workload's own length, in the unit of `--lengths`. */
  readonly length: number;
  /** That of a script, which takes its length as an argument. */
  readonly command?: readonly string[];
  readonly systems: readonly System<R>[];
  /** What settles a comparison whose scores are too far apart. */
  readonly moreScores: Pick<Doubt, 'advice' | 'flags'>;
  review(systems: readonly MeasuredSystem<R>[]): Review<Json>;
}

/** What an adapter makes of a scenario of the trainer, or of a script. */
export interface ComparedWorkload<R extends Run = Run, Json = object> {
  /** It holds the runs, `compare.json` and `compare.html`. */
  readonly folder: string;
  readonly seeds: number;
  /** In ascending order. If there are any, only complete runs count. */
  readonly lengths: readonly number[];
  /** Whether a system's remaining seeds are skipped once it has too many misses for a mean. */
  readonly skipsHopeless: boolean;
  /** The number of systems in all settings together. */
  readonly systems: number;
  /** Prepares each setting in turn, and releases it afterward. */
  settings(progress: Progress): AsyncIterable<Setting<R, Json>>;
}

/** The runs of one setting. */
export interface Comparison<Json = object> extends Omit<Setting, 'systems' | 'review' | 'firstSeed'>, Review<Json> {
  readonly lengths: readonly number[];
  readonly systems: readonly MeasuredSystem[];
}

/** The options of `murmur compare` that all workloads take. See `CompareOptions`. */
export interface GridOptions {
  readonly seed?: number | undefined;
  readonly seeds?: number | undefined;
  readonly lengths?: readonly number[] | undefined;
  readonly links?: readonly string[] | undefined;
  readonly steps?: readonly string[] | undefined;
  readonly strategies?: readonly string[] | undefined;
  readonly external?: readonly string[] | undefined;
  readonly mode?: 'simulated' | 'real' | 'hosts' | undefined;
  readonly fresh?: boolean | undefined;
  readonly out?: string | undefined;
}
