import { formatLogged, goalText, replicaText } from '../../runner/results/summary/logged-values.ts';
import { simulationLines } from '../../runner/results/summary/simulation-lines.ts';
import { type PeerSummary, type Spread, spread } from '../../runner/results/summary/summary.ts';
import type { SummaryLine } from '../../runner/results/summary/summary-line.ts';
import type { OwnLines } from '../../runner/results/workload.ts';
import type { OwnLoopSummary } from './own-loop-summary.ts';

const MAX_REPLICA_LINES = 16;

export function ownLoopLines({ logged, target, peers, simulation, fingerprint }: OwnLoopSummary): OwnLines {
  const scores = Object.entries(logged).map(([name, last]): SummaryLine => {
    // What the peers have logged after `finish` describes their final models.
    const final = spread(peers.flatMap(({ finalScores }) => finalScores?.[name] ?? []));
    return [`final ${name}`, spreadText(final ?? last)];
  });
  const details: SummaryLine[] = fingerprint === null ? [] : [['fingerprint', fingerprint]];
  return {
    scores: [...scores, ...ownLoopReplicaLines(peers)],
    target: target && { goal: goalText(target), missedBy: '', milestones: [] },
    timeSuffix: '',
    outputs: [],
    details: [...details, ...(simulation === undefined ? [] : simulationLines(simulation))],
  };
}

/** One line for each own loop. Only what they have logged and saved after `finish` describes their final models. */
function ownLoopReplicaLines(peers: readonly PeerSummary[]): [string, string][] {
  const lines = peers.map(({ shard, finalScores = {}, replicaBytes }, index): [string, string] => [
    `replica ${shard ?? index}`,
    replicaText(finalScores, replicaBytes),
  ]);
  return lines.filter(([, text]) => text !== '').slice(0, MAX_REPLICA_LINES);
}

function spreadText({ median, min, max }: Spread): string {
  const [middle, low, high] = [formatLogged(median), formatLogged(min), formatLogged(max)];
  return low === high ? middle : `${middle} (median; ${low} to ${high})`;
}
