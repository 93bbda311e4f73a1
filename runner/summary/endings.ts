import type { PeerReport } from '../../peer/events/events.ts';
import type { PeerMetrics } from '../sinks/run-metrics.ts';

/**
 * How a peer's part in the run was over: it `finished` with the others, it `left` in order while others trained on, or it was
 * `lost`, gone without a final report.
 */
export type PeerEnding = 'finished' | 'left' | 'lost';

/** Null while it runs, and where nothing is known of its end. */
export function endingOf({ report, outlived, exit }: PeerMetrics): PeerEnding | null {
  if (report !== null) return outlived ? 'left' : 'finished';
  return exit === null ? null : 'lost';
}

export interface Agreement {
  readonly vectorsEqual: boolean | null;
  readonly fingerprintsEqual: boolean | null;
}

/**
 * Compares replicas as far as they should be equal. Whoever left early lacks what came later, which is no fault; one that then
 * has updates that the others lack is compared like them.
 */
export function agreement(peers: readonly PeerMetrics[]): Agreement {
  const ended = peers.flatMap(({ report, outlived }) => (report === null ? [] : { report, outlived }));
  if (ended.length < Math.min(2, peers.length)) return { vectorsEqual: null, fingerprintsEqual: null };
  const reports = ended.map(({ report }) => report);
  const fullest = reports.reduce((most, report) => (updatesIn(report) > updatesIn(most) ? report : most));
  const compared = ended.filter(({ report, outlived }) => !outlived || !isWithin(report, fullest));
  return {
    vectorsEqual: compared.every(({ report }) => updatesIn(report) === updatesIn(fullest) && isWithin(report, fullest)),
    fingerprintsEqual: reports.every(({ fingerprintHolds }) => fingerprintHolds) && areAlikeWhereVectorsAre(reports),
  };
}

/** Updates of all origins that were applied. */
export function updatesIn({ vector }: PeerReport): number {
  return Object.values(vector).reduce((total, sequence) => total + sequence, 0);
}

function isWithin({ vector }: PeerReport, other: PeerReport): boolean {
  return Object.entries(vector).every(([origin, sequence]) => sequence <= (other.vector[origin] ?? 0));
}

function areAlikeWhereVectorsAre(reports: readonly PeerReport[]): boolean {
  const fingerprints = new Map<string, string>();
  return reports.every(({ vector, fingerprint }) => {
    const key = JSON.stringify(Object.entries(vector).sort(([one], [other]) => (one < other ? -1 : 1)));
    const known = fingerprints.get(key) ?? fingerprint;
    fingerprints.set(key, known);
    return fingerprint === known;
  });
}
