import { formatBytes, formatCount, formatQuantity, formatSeconds } from '../../../src/support/format.ts';
import type { PeerMetrics, RunMetrics } from '../../events/run-metrics.ts';
import { spread } from '../summary/summary.ts';
import type { Column, Workload } from '../workload.ts';

const TRAINING = 'training';
/** With more peers than this, the table shows their median, minimum and maximum instead of one row each. */
const MAX_PEER_LINES = 16;

/** The cells of the live table: a header row, then one row per peer (or three summary rows for a large swarm). */
export function progressTable(
  workload: Workload,
  metrics: RunMetrics,
  width = Number.POSITIVE_INFINITY,
): readonly string[][] {
  const figures = [...workload.progressColumns(metrics), ...exchangeFigures].filter(
    ({ minColumns = 0 }) => width >= minColumns,
  );
  // Without a plan, the events may be those of only some peers.
  const peers = metrics.peers.filter(({ name }) => name !== null || workload.outline.peers > 0);
  const rows = peers.length > MAX_PEER_LINES ? spreadRows(peers, figures) : peers.map((peer) => peerRow(peer, figures));
  return [['peer', ...figures.map(({ title }) => title), 'state'], ...rows];
}

function peerRow(peer: PeerMetrics, figures: readonly Column<PeerMetrics>[]): string[] {
  const state = peerState(peer);
  const members = peer.progress?.members;
  const stateText =
    state === TRAINING && members !== undefined ? `${state}, ${formatQuantity(members, 'member')}` : state;
  return [String(peer.index), ...figures.map(({ of, format }) => format(of(peer))), stateText];
}

/** The median, minimum and maximum of each column, computed separately. The last column counts peers by state. */
function spreadRows(peers: readonly PeerMetrics[], figures: readonly Column<PeerMetrics>[]): string[][] {
  const spreads = figures.map(({ of }) => spread(peers.flatMap((peer) => of(peer) ?? [])));
  const states = [...Map.groupBy(peers, peerState)].sort(([, a], [, b]) => b.length - a.length);
  const counts = states.map(([state, { length }]) => `${formatCount(length)} ${state}`);
  return (['median', 'min', 'max'] as const).map((which, line) => [
    which,
    ...figures.map(({ format }, column) => format(spreads[column]?.[which] ?? null)),
    counts[line] ?? '',
  ]);
}

const exchangeFigures: readonly Column<PeerMetrics>[] = [
  { title: 'sent', of: ({ bytesSent }) => bytesSent, format: formatBytes },
  {
    title: 'staleness',
    of: ({ report, progress }) => (report ?? progress)?.updateAgeSeconds?.p50 ?? null,
    format: formatSeconds,
  },
];

/** The recent throughput while the peer trains, and its average throughput once it has finished. */
export function samplesPerSecond({
  progress,
  report,
  trained,
  starts,
  trainingFromMs,
  trainingToMs,
}: PeerMetrics): number | null {
  // The time of a peer that has restarted includes its pauses.
  if (!report || starts > 1 || trainingFromMs === null || trainingToMs === null)
    return progress?.samplesPerSecond ?? null;
  return (1000 * trained.total) / Math.max(1, trainingToMs - trainingFromMs);
}

function peerState({ report, exit, converged, trainingToMs, progress, backend, name }: PeerMetrics): string {
  if (report) return 'finished';
  if (exit) return 'lost';
  if (converged) return 'at target';
  if (trainingToMs !== null) return 'finishing';
  if (progress) return TRAINING;
  if (backend) return 'waiting for peers';
  return name === null ? 'starting' : 'loading';
}
