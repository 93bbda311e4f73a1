import { formatList } from '../../src/support/format.ts';
import type { PeerEnding } from '../results/summary/endings.ts';
import { exitText } from '../results/summary/final-lines.ts';
import type { OwnLoopSummary } from '../results/summary/own-loop-summary.ts';
import type { EndedCopy } from './script-run.ts';

/** Explains why a run of a script failed. Returns null if every copy succeeded and all hold the same weights. */
export function execProblem(copies: readonly EndedCopy[], summary: OwnLoopSummary): string | null {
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
  const isEqual =
    (summary.fingerprintsEqual ?? copies.length === 1) && (summary.fingerprint !== null || finished === 0);
  return isEqual ? null : 'the copies ended with different weights';
}
