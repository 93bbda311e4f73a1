import type { Manifest } from '../../src/manifest.ts';
import { formatBytes, formatCount, formatScore, formatSeconds } from '../../src/support/format.ts';
import type { MetricName } from '../../src/tasks/metrics.ts';
import { spread } from '../summary/summary.ts';
import { type PeerMetrics, type RunMetrics, trainingLoss } from './run-metrics.ts';

const TRAINING = 'training';
/** More lines than this are no table to watch: beyond it the peers' median and ends stand for them. */
const MAX_PEER_LINES = 16;

/** A heading, and one row a peer or, of many, their median and ends. The last column tells in words what they do. */
export function progressTable(
  { target: { metric } }: Manifest,
  { peers }: RunMetrics,
  columns = Number.POSITIVE_INFINITY,
): readonly string[][] {
  const figures = figuresOf(metric).filter(({ minColumns = 0 }) => columns >= minColumns);
  const rows = peers.length > MAX_PEER_LINES ? spreadRows(peers, figures) : peers.map((peer) => peerRow(peer, figures));
  return [['peer', ...figures.map(({ title }) => title), 'state'], ...rows];
}

function peerRow(peer: PeerMetrics, figures: readonly PeerFigure[]): string[] {
  const [state, members] = [peerState(peer), peer.progress?.members];
  const told = state === TRAINING && members !== undefined ? `${state}, ${formatCount(members)} members` : state;
  return [String(peer.index + 1), ...figures.map(({ of, format }) => format(of(peer))), told];
}

/** Each figure by itself: a line is not one peer's. How many are in which state is told beside them. */
function spreadRows(peers: readonly PeerMetrics[], figures: readonly PeerFigure[]): string[][] {
  const spreads = figures.map(({ of }) => spread(peers.flatMap((peer) => of(peer) ?? [])));
  const states = new Map<string, number>();
  for (const state of peers.map(peerState)) states.set(state, (states.get(state) ?? 0) + 1);
  const told = [...states].sort(([, a], [, b]) => b - a).map(([state, count]) => `${formatCount(count)} ${state}`);
  return (['median', 'min', 'max'] as const).map((which, line) => [
    which,
    ...figures.map(({ format }, column) => format(spreads[column]?.[which] ?? null)),
    told[line] ?? '',
  ]);
}

interface PeerFigure {
  readonly title: string;
  /** The figure is omitted in terminals narrower than this. */
  readonly minColumns?: number;
  readonly of: (peer: PeerMetrics) => number | null;
  readonly format: (value: number | null) => string;
}

/** The columns between a peer's number and its state. */
const figuresOf = (metric: MetricName): readonly PeerFigure[] => [
  { title: 'round', of: ({ report, progress }) => report?.rounds ?? progress?.round ?? null, format: formatCount },
  { title: 'samples/s', of: (peer) => samplesPerSecond(peer), format: formatCount, minColumns: 90 },
  { title: 'train loss', of: (peer) => trainingLoss(peer), format: (loss) => formatScore(loss, 'loss') },
  { title: metric, of: (peer) => peer[metric], format: (score) => formatScore(score, metric) },
  { title: 'sent', of: ({ bytesSent }) => bytesSent, format: formatBytes },
  {
    title: 'age p50',
    of: ({ report, progress }) => (report ?? progress)?.updateAgeSeconds?.p50 ?? null,
    format: formatSeconds,
  },
];

/** Of late while it trains; over all its training when that is over, however short it was. */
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
  if (backend) return 'waiting for the others';
  return name === null ? 'starting' : 'loading';
}
