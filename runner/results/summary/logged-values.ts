import type { LoggedTarget } from '../../../src/config/metrics.ts';
import { formatBytes } from '../../../src/support/format.ts';
import type { EvaluationPoint, PeerMetrics, RunMetrics } from '../../events/run-metrics.ts';
import { endingOf } from './endings.ts';

/** The names that a user's own training loop has logged, in the order in which each peer first used them. */
export function loggedNames({ peers }: RunMetrics): string[] {
  return [...new Set(peers.flatMap(({ logged }) => [...logged.keys()]))];
}

/** The curve that a peer logged under `name`, up to its latest point. */
export function loggedPoints({ logged }: PeerMetrics, name: string): readonly EvaluationPoint[] {
  const curve = logged.get(name);
  if (curve === undefined) return [];
  const { points } = curve.series;
  return points.at(-1) === curve.last ? points : [...points, curve.last];
}

/** The peers whose values of `name` count: those that logged it and finished the run, or else all that logged it. */
export function peersLogging({ peers }: RunMetrics, name: string): PeerMetrics[] {
  const logging = peers.filter(({ logged }) => logged.has(name));
  const finished = logging.filter((peer) => endingOf(peer) === 'finished');
  return finished.length > 0 ? finished : logging;
}

/** Formats a logged value, whose unit is unknown, with up to four significant digits. */
export function formatLogged(value: number | null): string {
  return value === null ? '–' : String(Number(value.toPrecision(4)));
}

export function goalText({ metric, better, value }: LoggedTarget): string {
  return `${metric} ${better === 'lower' ? '<=' : '>='} ${value}`;
}

/** Describes what an own loop has logged and saved after `finish`. */
export function replicaText(scores: Readonly<Record<string, number>>, fileBytes: number | null): string {
  const values = Object.entries(scores).map(([name, score]) => `${name} ${formatLogged(score)}`);
  return [...values, ...(fileBytes ? [formatBytes(fileBytes)] : [])].join(', ');
}
