import type { PeerReport } from '../../../peer/events/events.ts';
import type { PeerMetrics, StopReason } from '../../events/run-metrics.ts';

/**
 * How a peer's run ended: it `finished` with the other peers, `left` cleanly while they kept training, or was `lost`,
 * which means that it disappeared without a final report.
 */
export type PeerEnding = 'finished' | 'left' | 'lost';

/** Returns how a peer's run ended, or null if it is still running or its outcome is unknown. */
export function endingOf({ report, outlived, exit }: PeerMetrics): PeerEnding | null {
  if (report !== null) return outlived || report.model === 'own' ? 'left' : 'finished';
  return exit === null ? null : 'lost';
}

/** A single peer may be stopped, or run out of time just before it sees that the work is done. */
const STOP_REASONS: readonly StopReason[] = ['target', 'samples', 'done', 'seconds', 'asked'];

/** Returns why a run's training ended, or null if it has not, or if all peers have crashed. */
export function stopReasonOf(peers: readonly PeerMetrics[]): StopReason | null {
  const stayed = peers.filter(({ outlived }) => !outlived);
  return STOP_REASONS.find((reason) => stayed.some(({ stopReason }) => stopReason === reason)) ?? null;
}

export interface ModelAgreement {
  readonly vectorsEqual: boolean | null;
  readonly fingerprintsEqual: boolean | null;
}

/**
 * Checks whether the peers ended with the same updates and the same shared weights. A peer that left early is expected
 * to lack later updates, so its version vector only counts if it has updates that the other peers lack.
 */
export function agreement(peers: readonly PeerMetrics[]): ModelAgreement {
  const ended = peers.flatMap((peer) => (peer.report === null ? [] : { report: peer.report, ending: endingOf(peer) }));
  if (ended.length < Math.min(2, peers.length) || ended.some(({ report }) => report.model === 'unknown'))
    return { vectorsEqual: null, fingerprintsEqual: null };
  const reports = ended.map(({ report }) => report);
  const fullest = reports.reduce((most, report) => (updatesIn(report) > updatesIn(most) ? report : most));
  const compared = ended.filter(({ report, ending }) => ending === 'finished' || !isWithin(report, fullest));
  return {
    vectorsEqual: compared.every(({ report }) => updatesIn(report) === updatesIn(fullest) && isWithin(report, fullest)),
    fingerprintsEqual:
      reports.every(({ fingerprintHolds, model }) => fingerprintHolds && model !== 'differs') &&
      equalVectorsHaveEqualFingerprints(reports),
  };
}

/** The number of updates that a peer applied, over all origins. */
export function updatesIn({ vector }: PeerReport): number {
  return Object.values(vector).reduce((total, sequence) => total + sequence, 0);
}

/** Whether `other` applied every update that the first peer applied. */
function isWithin({ vector }: PeerReport, other: PeerReport): boolean {
  return Object.entries(vector).every(([origin, sequence]) => sequence <= (other.vector[origin] ?? 0));
}

function equalVectorsHaveEqualFingerprints(reports: readonly PeerReport[]): boolean {
  const keyOf = ({ vector }: PeerReport) => JSON.stringify(Object.entries(vector).sort(([a], [b]) => (a < b ? -1 : 1)));
  const groups = [...Map.groupBy(reports, keyOf).values()];
  return groups.every((group) => group.every(({ fingerprint }) => fingerprint === group[0]!.fingerprint));
}
