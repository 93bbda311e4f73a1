import type { MetricName } from '../../../src/config/metrics.ts';
import { formatBytes, formatCount, formatQuantity, formatScore, formatSeconds } from '../../../src/support/format.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { type PeerMetrics, type RunMetrics, trainingLoss } from '../../events/run-metrics.ts';
import { formatLogged, loggedNames } from '../summary/logged-values.ts';
import { spread } from '../summary/summary.ts';

const TRAINING = 'training';
/** With more peers than this, the table shows their median, minimum and maximum instead of one row each. */
const MAX_PEER_LINES = 16;
/** More logged values than this would not fit on the page. */
const MAX_LOGGED_COLUMNS = 6;

/** The cells of the live table: a header row, then one row per peer (or three summary rows for a large swarm). */
export function progressTable(
  { target: { metric } }: Manifest,
  { peers }: RunMetrics,
  columns = Number.POSITIVE_INFINITY,
): readonly string[][] {
  const figures = figuresOf(metric).filter(({ minColumns = 0 }) => columns >= minColumns);
  return tableOf(peers, figures);
}

/** Like `progressTable`, for a user's own training loop. Only peers that have been heard from get a row. */
export function ownLoopProgressTable(metrics: RunMetrics): readonly string[][] {
  const logged = loggedNames(metrics)
    .slice(0, MAX_LOGGED_COLUMNS)
    .map(
      (name): PeerFigure => ({
        title: name,
        of: (peer) => peer.logged.get(name)?.last.score ?? null,
        format: formatLogged,
      }),
    );
  return tableOf(
    metrics.peers.filter(({ name }) => name !== null),
    [
      { title: 'steps', of: ({ report, progress }) => (report ?? progress)?.samples ?? null, format: formatCount },
      { title: 'steps/s', of: samplesPerSecond, format: formatLogged },
      ...logged,
      ...exchangeFigures,
    ],
  );
}

function tableOf(peers: readonly PeerMetrics[], figures: readonly PeerFigure[]): readonly string[][] {
  const rows = peers.length > MAX_PEER_LINES ? spreadRows(peers, figures) : peers.map((peer) => peerRow(peer, figures));
  return [['peer', ...figures.map(({ title }) => title), 'state'], ...rows];
}

function peerRow(peer: PeerMetrics, figures: readonly PeerFigure[]): string[] {
  const state = peerState(peer);
  const members = peer.progress?.members;
  const stateText =
    state === TRAINING && members !== undefined ? `${state}, ${formatQuantity(members, 'member')}` : state;
  return [String(peer.index), ...figures.map(({ of, format }) => format(of(peer))), stateText];
}

/** The median, minimum and maximum of each column, computed separately. The last column counts peers by state. */
function spreadRows(peers: readonly PeerMetrics[], figures: readonly PeerFigure[]): string[][] {
  const spreads = figures.map(({ of }) => spread(peers.flatMap((peer) => of(peer) ?? [])));
  const states = new Map<string, number>();
  for (const state of peers.map(peerState)) states.set(state, (states.get(state) ?? 0) + 1);
  const counts = [...states].sort(([, a], [, b]) => b - a).map(([state, count]) => `${formatCount(count)} ${state}`);
  return (['median', 'min', 'max'] as const).map((which, line) => [
    which,
    ...figures.map(({ format }, column) => format(spreads[column]?.[which] ?? null)),
    counts[line] ?? '',
  ]);
}

interface PeerFigure {
  readonly title: string;
  /** The column is hidden in terminals narrower than this. */
  readonly minColumns?: number;
  readonly of: (peer: PeerMetrics) => number | null;
  readonly format: (value: number | null) => string;
}

/** The columns between a peer's number and its state. */
const figuresOf = (metric: MetricName): readonly PeerFigure[] => [
  { title: 'round', of: ({ report, progress }) => report?.rounds ?? (progress?.round || null), format: formatCount },
  { title: 'samples/s', of: (peer) => samplesPerSecond(peer), format: formatCount, minColumns: 90 },
  { title: 'train loss', of: (peer) => trainingLoss(peer), format: (loss) => formatScore(loss, 'loss') },
  { title: metric, of: (peer) => peer[metric], format: (score) => formatScore(score, metric) },
  ...exchangeFigures,
];

const exchangeFigures: readonly PeerFigure[] = [
  { title: 'sent', of: ({ bytesSent }) => bytesSent, format: formatBytes },
  {
    title: 'staleness',
    of: ({ report, progress }) => (report ?? progress)?.updateAgeSeconds?.p50 ?? null,
    format: formatSeconds,
  },
];

/** The recent throughput while the peer trains, and its average throughput once it has finished. */
function samplesPerSecond({ progress, report, trainingFromMs, trainingToMs }: PeerMetrics): number | null {
  if (!report || trainingFromMs === null || trainingToMs === null) return progress?.samplesPerSecond ?? null;
  return (1000 * report.samples) / Math.max(1, trainingToMs - trainingFromMs);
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
