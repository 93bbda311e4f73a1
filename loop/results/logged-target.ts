import { type EvaluationPoint, RunMetrics } from '../../runner/events/run-metrics.ts';
import type { MergedLogs } from '../../runner/results/logs/merge-logs.ts';
import { loggedNames, peersLogging } from '../../runner/results/summary/logged-values.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { configError } from '../../src/support/errors.ts';
import { isLowerBetter, knownGreaterIsBetter, POOLED_PREFIX } from '../../src/support/score-names.ts';

/** Parses `NAME=VALUE`, `NAME<=VALUE` or `NAME>=VALUE`. Throws CONFIG_INVALID. */
export function parseLoggedTarget(text: string): LoggedTarget {
  const [, metric, operator, number] = /^(.+?)\s*([<>]?=)\s*([^=\s]+)$/.exec(text.trim()) ?? [];
  const value = Number(number);
  if (metric === undefined || !Number.isFinite(value)) {
    const problem = `expected NAME=VALUE, NAME<=VALUE or NAME>=VALUE, got ${JSON.stringify(text)}`;
    const hint = 'for example, use --target accuracy=0.98';
    throw configError('--target', problem, hint);
  }
  const isLower = operator === '=' ? isLowerBetter(metric) : operator === '<=';
  return { metric, value, better: isLower ? 'lower' : 'higher' };
}

/** Returns a warning if `parseLoggedTarget` has to guess the direction, and otherwise null. */
export function directionWarning(text: string): string | null {
  const { metric, value, better } = parseLoggedTarget(text);
  if (/[<>]=/.test(text) || knownGreaterIsBetter(metric) === (better === 'higher')) return null;
  return `${metric} is not a standard metric, so ${better} is assumed to be better; write '${metric}<=${value}' or '${metric}>=${value}'`;
}

/** A pooled score takes precedence over what each peer has logged under its name. */
export function preferringPooled(target: LoggedTarget, metrics: RunMetrics): LoggedTarget {
  const metric = POOLED_PREFIX + target.metric;
  return loggedNames(metrics).includes(metric) ? { ...target, metric } : target;
}

/** Throws CONFIG_INVALID if no peer logged the target's name. */
export function requireLogged({ metric }: LoggedTarget, metrics: RunMetrics): void {
  const names = loggedNames(metrics);
  if (names.includes(metric) || names.includes(POOLED_PREFIX + metric)) return;
  const problem = `no peer logged ${JSON.stringify(metric)}`;
  const hint = names.length === 0 ? 'pass it to swarm.log in the training loop' : `use one of ${names.join(', ')}`;
  throw configError('--target', problem, hint);
}

export function meets(score: number, { value, better }: LoggedTarget): boolean {
  return better === 'lower' ? score <= value : score >= value;
}

/**
 * Finds the first moment at which the latest value meets the target on more than half of `peersLogging`. If only one
 * peer logs the name, that peer decides. The events are replayed, because the curves in `metrics` skip points.
 */
export function findTargetReached(
  target: LoggedTarget,
  metrics: RunMetrics,
  events: MergedLogs['events'],
): EvaluationPoint | null {
  const { metric } = target;
  const replay = new RunMetrics({ peers: metrics.peers.length });
  const voters = new Set(peersLogging(metrics, metric).map(({ index }) => index));
  const meeting = new Set<number>();
  for (const event of events) {
    replay.add(event.index, event);
    const last = replay.peers[event.index]!.logged.get(metric)?.last;
    if (last === undefined || !voters.has(event.index)) continue;
    if (meets(last.score, target)) meeting.add(event.index);
    else meeting.delete(event.index);
    if (2 * meeting.size > voters.size) return last;
  }
  return null;
}
