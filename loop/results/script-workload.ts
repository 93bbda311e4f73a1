import type { PeerMetrics, RunMetrics } from '../../runner/events/run-metrics.ts';
import { CLEAN_CODES } from '../../runner/launch/host/protocol.ts';
import { JOIN_HINT } from '../../runner/local/never-joined.ts';
import type { Mismatch } from '../../runner/results/logs/one-run.ts';
import { peersOfOneRun } from '../../runner/results/logs/one-run.ts';
import type { PeerProcessLog } from '../../runner/results/logs/peer-process-log.ts';
import { listeningOf } from '../../runner/results/logs/peer-process-log.ts';
import { samplesPerSecond } from '../../runner/results/sinks/progress-table.ts';
import type { PeerEnding } from '../../runner/results/summary/endings.ts';
import { formatLogged, loggedNames, loggedPoints } from '../../runner/results/summary/logged-values.ts';
import type { SimulatedSetup } from '../../runner/results/summary/simulation-lines.ts';
import { exitText } from '../../runner/results/summary/summary-lines.ts';
import type { Column, EndedProcess, LaunchRules, Workload } from '../../runner/results/workload.ts';
import { INTERRUPTED } from '../../runner/results/workload.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { configError } from '../../src/support/errors.ts';
import { formatCount, formatList, formatQuantity } from '../../src/support/format.ts';
import { printable } from '../../src/support/printable.ts';
import { POOLED_PREFIX } from '../../src/support/score-names.ts';
import { meets, requireLogged } from './logged-target.ts';
import { ownLoopLines } from './own-loop-lines.ts';
import type { OwnLoopSummary } from './own-loop-summary.ts';
import { summarizeOwnLoop } from './own-loop-summary.ts';

/** More logged values than this would not fit on the page. */
const MAX_LOGGED_COLUMNS = 6;
const FIRST_SIGNAL_CODE = 128;

const launch: LaunchRules = {
  cleanCodes: CLEAN_CODES.script,
  // A script leaves the swarm after an exception as it does after a signal.
  isCrash: (code) => code !== null && code > 0 && code < FIRST_SIGNAL_CODE,
  startHint: JOIN_HINT,
  uploadedFiles: [],
  savesOwnFiles: true,
  neededPeers: (peers) => peers,
  hasResults: ({ hasAllHosts }) => hasAllHosts,
};

/** A user's own training loop. Its events describe its run. */
export function scriptWorkload(target: LoggedTarget | null, simulation?: SimulatedSetup): Workload<OwnLoopSummary> {
  return {
    unit: 'steps',
    outline: { peers: 0 },
    digests: null,
    mayGossip: true,
    settingsFiles: {},
    heading: null,
    launch,
    meetsTarget(event) {
      if (target === null || event.type !== 'logged') return null;
      const score = event.values[POOLED_PREFIX + target.metric] ?? event.values[target.metric];
      return score === undefined ? null : meets(score, target);
    },
    mismatchAmong,
    requireTarget: (metrics) => void (target && requireLogged(target, metrics)),
    summarize: (metrics, events = []) => ({
      ...summarizeOwnLoop(metrics, events, target),
      ...(simulation && { simulation }),
    }),
    hasSucceeded: ({ converged }) => converged !== false,
    problemOf,
    linesOf: ownLoopLines,
    describe: ({ peers, parameters, backend, samplesPerSecond }) => [
      formatQuantity(peers.length, 'peer'),
      formatQuantity(parameters, 'parameter'),
      ...(backend === null ? [] : [backend]),
      ...(samplesPerSecond === null ? [] : [`${formatLogged(samplesPerSecond)} steps/s`]),
    ],
    scoresOf: ({ logged }) => Object.fromEntries([...logged].map(([name, { last }]) => [name, last.score])),
    progressColumns,
    peerColumns: [{ title: 'steps', of: ({ samples }) => samples, format: formatCount }],
    scalarsOf: (metrics) =>
      loggedNames(metrics).map((name, index) => ({
        curves: metrics.peers.map((peer) => loggedPoints(peer, name)),
        scoreTag: printable(name),
        bytesTag: index === 0 ? 'murmuration/bytes_sent' : null,
      })),
    async figuresOf(metrics, summary) {
      const { loggedFigures } = await import('./logged-figures.ts');
      return { shown: loggedFigures({ metrics, summary }), diagnostic: [] };
    },
  };
}

/** The largest run among the processes decides which digest the others need. */
function mismatchAmong(processes: readonly PeerProcessLog[]): Mismatch {
  if (processes.length === 0) return () => null;
  const [first] = peersOfOneRun(processes, (log) => (listeningOf(log)?.run ? null : 'has a manifest')).kept;
  if (first === undefined)
    throw configError(
      '--run',
      'the logs do not describe their run, so its manifest is required',
      'add --run manifest.json',
    );
  const digest = listeningOf(first)!.manifest;
  const hasDigest = (log: PeerProcessLog) => (listeningOf(log)?.manifest ?? digest) === digest;
  // A peer keeps its name only by resuming its run, whose digest may change with an upgrade.
  const names = new Set(processes.filter(hasDigest).map(({ peer }) => peer));
  return ({ peer }) => (names.has(peer) ? null : 'belonged to another run');
}

function progressColumns(metrics: RunMetrics): Column<PeerMetrics>[] {
  const logged = loggedNames(metrics)
    .slice(0, MAX_LOGGED_COLUMNS)
    .map((name) => ({
      title: name,
      of: (peer: PeerMetrics) => peer.logged.get(name)?.last.score ?? null,
      format: formatLogged,
    }));
  return [
    { title: 'steps', of: ({ report, progress }) => (report ?? progress)?.samples ?? null, format: formatCount },
    { title: 'steps/s', of: samplesPerSecond, format: formatLogged },
    ...logged,
  ];
}

/** Explains why a run of a script failed. Returns null if every copy succeeded and all hold the same weights. */
function problemOf(summary: OwnLoopSummary, copies: readonly EndedProcess[]): string | null {
  if (copies.some(({ index, wasInterrupted }) => wasInterrupted && summary.peers[index]?.ending !== 'left'))
    return INTERRUPTED;
  if (copies.length === 0) return 'all peers have crashed';
  const failed = copies.filter(({ exit }) => exit?.code !== 0);
  if (failed.length > 0) {
    const endings = failed.map(({ index, exit }) => `[${index}] ${exit === null ? 'was lost' : exitText(exit)}`);
    return `${formatList(endings)}; see ${failed[0]!.outputFile}`;
  }
  const count = (ending: PeerEnding) => summary.peers.filter((peer) => peer.ending === ending).length;
  const finished = count('finished');
  // Copies that only leave keep their own replicas, which differ.
  if (finished + count('left') < copies.length || (finished === 0 && copies.length > 1)) {
    return `only ${finished} of ${copies.length} copies finished the run; call swarm.finish() after the training loop`;
  }
  // A torch.distributed script does not show its weights.
  if (summary.fingerprintsEqual === null && finished === copies.length) return null;
  const isEqual =
    (summary.fingerprintsEqual ?? copies.length === 1) && (summary.fingerprint !== null || finished === 0);
  return isEqual ? null : 'the copies ended with different weights';
}
