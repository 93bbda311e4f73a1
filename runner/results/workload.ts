import type { PeerMetrics, ProcessEnd, RunMetrics, RunOutline } from '../events/run-metrics.ts';
import type { MeetsTarget } from './logs/event-sample.ts';
import type { MergedLogs } from './logs/merge-logs.ts';
import type { Mismatch } from './logs/one-run.ts';
import type { PeerProcessLog } from './logs/peer-process-log.ts';
import type { Figure } from './report/figure.ts';
import type { Scalars } from './report/tensorboard.ts';
import type { PeerSummary, RunSummary } from './summary/summary.ts';
import type { SummaryLine } from './summary/summary-line.ts';

export const INTERRUPTED = 'the run was interrupted';

/** What peers run: the built-in trainer, or a user's script. It answers every question in which the two differ. */
export interface Workload<Summary extends RunSummary = RunSummary> {
  /** What its events count as samples. */
  readonly unit: 'samples' | 'steps';
  readonly outline: RunOutline;
  /** The digests that its peers may report, or null if only the logs can show them. */
  readonly digests: readonly string[] | null;
  readonly mayGossip: boolean;
  /** The JSON files that describe it in a run's folder, by name. */
  readonly settingsFiles: Readonly<Record<string, unknown>>;
  /** The first line of the live view. Null if the peers print their own progress and warnings. */
  readonly heading: string | null;
  readonly launch: LaunchRules;
  /** See `EventSample`. */
  readonly meetsTarget: MeetsTarget;

  /** Returns the test of whether a process belongs to the run. Throws CONFIG_INVALID. */
  mismatchAmong(processes: readonly PeerProcessLog[]): Mismatch;
  /** Throws CONFIG_INVALID if the events cannot show whether the target was reached. */
  requireTarget(metrics: RunMetrics): void;
  /** @param events All events in order, unless the run is still being followed. */
  summarize(metrics: RunMetrics, events?: MergedLogs['events']): Summary;
  hasSucceeded(summary: Summary): boolean;
  /** Explains why a run has failed although it has a summary, or returns null. */
  problemOf(summary: Summary, processes: readonly EndedProcess[]): string | null;

  linesOf(summary: Summary): OwnLines;
  /** The parts of the line that describes the run in its report. */
  describe(summary: Summary): string[];
  /** The latest scores of a peer, by name. */
  scoresOf(peer: PeerMetrics): Record<string, number | null>;
  /** Its columns in the live table, and in the report's table of peers. */
  progressColumns(metrics: RunMetrics): Column<PeerMetrics>[];
  readonly peerColumns: readonly Column<PeerSummary>[];
  scalarsOf(metrics: RunMetrics): Scalars[];
  /** The plots of its scores. It loads the charting library. */
  figuresOf(metrics: RunMetrics, summary: Summary): Promise<{ shown: Figure[]; diagnostic: Figure[] }>;
}

export interface Column<Peer> {
  readonly title: string;
  /** The column is hidden in terminals narrower than this. */
  readonly minColumns?: number;
  readonly of: (peer: Peer) => number | null;
  readonly format: (value: number | null) => string;
}

/** A workload's own parts of the printed summary. */
export interface OwnLines {
  readonly scores: readonly SummaryLine[];
  /** Null without a target. `missedBy` continues the sentence that the goal was not reached. */
  readonly target: {
    readonly goal: string;
    readonly missedBy: string;
    readonly milestones: readonly SummaryLine[];
  } | null;
  /** Follows the time to target, for example to call it virtual. */
  readonly timeSuffix: string;
  /** What it has run on and has saved. */
  readonly outputs: readonly SummaryLine[];
  readonly details: readonly SummaryLine[];
}

/** The last process of a shard. */
export interface EndedProcess {
  readonly index: number;
  readonly outputFile: string;
  /** Null if its host was lost. */
  readonly exit: ProcessEnd | null;
  /** Whether a signal from outside has ended its training. */
  readonly wasInterrupted?: boolean;
}

/** What a launcher needs to know about the peers' processes and files. */
export interface LaunchRules {
  /** The exit codes with which a peer needs no restart. */
  readonly cleanCodes: readonly (number | null)[];
  /** Whether a process that left the swarm has crashed, although its events look as if it had been interrupted. */
  isCrash(code: number | null): boolean;
  /** What to check if a peer does not start, if anything. */
  readonly startHint: string | null;
  /** The files that the launcher has uploaded for it, which are no results. */
  readonly uploadedFiles: readonly string[];
  /** Whether it may save files that the agent does not list. */
  readonly savesOwnFiles: boolean;
  /** Returns how many of the peers have to finish for the run to be complete. */
  neededPeers(peers: number): number;
  hasResults(fetched: FetchedLaunch): boolean;
}

export interface FetchedLaunch {
  /** The run's folder on this machine. */
  readonly folder: string;
  readonly metrics: RunMetrics;
  readonly finishedShards: readonly number[];
  /** Whether the files of every host are here. */
  readonly hasAllHosts: boolean;
}
