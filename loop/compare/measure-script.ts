import { dirname } from 'node:path';
import type { OwnLoopRun, PeerEvent } from '../../peer/events/events.ts';
import type { ReplicaResult, Run } from '../../runner/compare/comparison.ts';
import { crossingOf, majorityCrossing, noiseOf } from '../../runner/compare/crossing.ts';
import type { PeerMetrics } from '../../runner/events/run-metrics.ts';
import type { Point } from '../../runner/results/report/curves.ts';
import { sum } from '../../runner/results/report/over-peers.ts';
import { medianCurve } from '../../runner/results/report/score-curves.ts';
import { endingOf } from '../../runner/results/summary/endings.ts';
import { loggedPoints } from '../../runner/results/summary/logged-values.ts';
import { spread } from '../../runner/results/summary/summary.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { POOLED_PREFIX, SITE_PREFIX } from '../../src/support/score-names.ts';
import type { CachedScript } from './cached-run.ts';

/** Scores of one model on one data set differ by less than this fraction, even on a GPU. */
const ROUNDING = 1e-3;
/** With fewer scores, the last one is taken for a validation score instead of a batch's. */
const MIN_NOISY_SCORES = 20;
/** Clients skip scores that are not finite. A silence this many times as long as any before it shows that. */
const SILENT_GAPS = 3;

export interface MeasuredScript
  extends Run,
    Pick<CachedScript, 'summary' | 'reportFile' | 'problem' | 'hasOutputs' | 'isReusable'> {
  /** How each peer has joined at first, by shard. */
  readonly joins: readonly (OwnLoopRun | undefined)[];
  /** Whether copying the initial weights took long enough to be logged. */
  readonly hasSlowStart: boolean;
  /** Whether the scores end long before the training does. */
  readonly hasStoppedScoring: boolean;
  /** The mean of `skew` over the logged events. */
  readonly skew: number;
  /** Whether the final scores are those of the final model. */
  readonly isFinalScored: boolean;
  /** Whether the peers got different scores for the same weights, or null if they never scored the same. */
  readonly sitesDiffer: boolean | null;
  /** The total weight of a pooled score, or null if each peer has scored its own replica. */
  readonly pooledWeight: number | null;
}

type Logged = Extract<PeerEvent, { type: 'logged' }> & { readonly index: number };

/** Reads what a comparison needs from a run's events. */
export function measureScript(script: CachedScript, given: LoggedTarget): MeasuredScript {
  const { summary, metrics, events, reportFile, problem, hasOutputs, isReusable, learningRates } = script;
  const target = summary.target!;
  const isPooled = target.metric.startsWith(POOLED_PREFIX);
  const name = isPooled ? target.metric.slice(POOLED_PREFIX.length) : given.metric;
  const listening = events.filter((event) => event.type === 'listening');
  const firsts = metrics.peers.map((peer) => listening.find(({ index }) => index === peer.index));
  const logged = events.filter((event) => event.type === 'logged');
  const scoring = metrics.peers.filter((peer) => peer.logged.has(target.metric) || peer.finalScores.has(target.metric));
  const finished = scoring.filter((peer) => endingOf(peer) === 'finished');
  const peers = [finished, scoring, metrics.peers].find(({ length }) => length > 0)!;
  // A pooled score is that of the shared weights, which are dense.
  const kindOf = ({ index }: PeerMetrics) => (isPooled ? null : (firsts[index]?.run?.replica ?? null));
  const kinds = [...new Set(peers.map(kindOf))];
  const replicas = kinds.map((kind) =>
    replicaResult(
      script,
      logged,
      kind,
      peers.filter((peer) => kindOf(peer) === kind),
    ),
  );
  const main = kinds.length === 1 && kinds[0] === null ? [asSummarized(replicas[0]!, script)] : replicas;
  const trainingSeconds = summary.trainingSeconds ?? 0;
  const hasStopped = (result: ReplicaResult) => result.seconds === null && endsEarly(result.byTime, trainingSeconds);
  const sameWeights = peers
    .filter((peer) => kindOf(peer) === null)
    .flatMap((peer) => (isPooled ? peer.logged.get(SITE_PREFIX + name)?.last.score : peer.finalScores.get(name)) ?? []);
  const sites = sameWeights.length > 1 ? spread(sameWeights) : null;
  const planned = firsts.filter((event) => event !== undefined && event.atMs <= metrics.clock.fromMs!);
  const joinedAtMs = Math.max(...planned.map((event) => event!.atMs));
  const steps = sum(metrics.peers.map(({ report, progress }) => (report ?? progress)?.samples ?? 0));
  return {
    folder: dirname(reportFile),
    summary,
    reportFile,
    problem,
    hasOutputs,
    isReusable,
    learningRates,
    replicas: main.map((each) => (hasStopped(each) ? { ...each, earliest: trainingSeconds, finalScore: null } : each)),
    hasStoppedScoring: main.some(hasStopped),
    total: {
      seconds: ((metrics.finishedAtMs ?? events.at(-1)!.atMs) - joinedAtMs) / 1000,
      bytes: summary.bytes.wireSent,
      samples: steps,
    },
    steps: steps / planned.length,
    samplesPerStep: planned.length,
    samplesPerSecond: summary.samplesPerSecond,
    warningMessages: summary.warningMessages,
    tookMs: script.tookMs,
    joins: planned.map((event) => event!.run),
    hasSlowStart: events.some((event) => event.type === 'transfer' && event.content === 'start'),
    skew: sum(logged.map(({ skew = 0 }) => skew)) / logged.length || 0,
    isFinalScored: peers.every(({ finalScores }) => finalScores.has(target.metric)),
    sitesDiffer: sites && sites.max - sites.min > ROUNDING * Math.abs(sites.median),
    pooledWeight: isPooled ? (spread(logged.flatMap(({ weight }) => weight ?? []))?.max ?? 0) : null,
  };
}

function replicaResult(
  { summary, metrics }: CachedScript,
  logged: readonly Logged[],
  replica: string | null,
  peers: readonly PeerMetrics[],
): ReplicaResult {
  const target = summary.target!;
  const secondsAt = (atMs: number) => metrics.clock.secondsAt(atMs);
  const median = (values: readonly number[]) => spread(values)?.median ?? null;
  const points = peers.map((peer) => {
    // The scores of a compressed replica count only once its compression is complete.
    const fromMs =
      replica === null
        ? 0
        : (logged.find(({ index, isCompressed }) => index === peer.index && isCompressed)?.atMs ??
          Number.POSITIVE_INFINITY);
    const during = loggedPoints(peer, target.metric).filter(({ atMs }) => atMs >= fromMs);
    const score = peer.finalScores.get(target.metric);
    const swarmSamples = sum(summary.peers.map(({ samples }) => samples ?? 0));
    return score === undefined
      ? during
      : [...during, { atMs: metrics.finishedAtMs!, score, swarmSamples, swarmBytesSent: summary.bytes.wireSent }];
  });
  const curves = points.map((each) => each.map(({ atMs, score }) => ({ x: secondsAt(atMs), y: score })));
  const crossing = majorityCrossing(curves.map((curve) => crossingOf(curve, target)));
  const reached = points.flat().find(({ atMs }) => secondsAt(atMs) === crossing.seconds);
  const noises = curves.map((curve, index) =>
    peers[index]!.finalScores.has(target.metric) || curve.length < MIN_NOISY_SCORES
      ? 0
      : noiseOf(curve, target, curve.length),
  );
  return {
    replica,
    ...crossing,
    bytes: reached?.swarmBytesSent ?? null,
    samples: reached?.swarmSamples ?? null,
    finalScore: median(curves.flatMap((curve) => curve.at(-1)?.y ?? [])),
    finalNoise: median(noises)!,
    fileBytes: median(peers.flatMap(({ fileBytes }) => fileBytes ?? [])),
    byTime: medianCurve(curves),
    byBytes: medianCurve(
      points.map((each) => each.map(({ swarmBytesSent, score }) => ({ x: swarmBytesSent, y: score }))),
    ),
  };
}

function endsEarly(curve: readonly Point[], trainingSeconds: number): boolean {
  const longestGap = spread(curve.map(({ x }, index) => x - (curve[index - 1]?.x ?? 0)))?.max;
  return longestGap !== undefined && trainingSeconds - curve.at(-1)!.x > SILENT_GAPS * longestGap;
}

/** Keeps the time of the run's own summary, unless a noisy curve's trend gives a better one. */
function asSummarized(result: ReplicaResult, { summary }: CachedScript): ReplicaResult {
  const { timeToTargetSeconds: seconds, bytes, samplesToTarget: samples } = summary;
  const isPlausible = result.isNoisy
    ? result.seconds === null
    : seconds !== null && seconds >= result.earliest && seconds <= Math.max(result.latest, result.seconds ?? 0);
  return isPlausible ? { ...result, seconds, bytes: bytes.sentToTarget, samples } : result;
}
