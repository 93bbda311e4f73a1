import { formatList } from '../../src/support/format.ts';
import { exitText } from '../summary/final-lines.ts';
import type { OwnLoopSummary } from '../summary/own-loop-summary.ts';
import type { Copy } from './copy.ts';

/** Explains why a run of `murmur exec` failed. Returns null if every copy succeeded and all hold the same weights. */
export function execProblem(copies: readonly Copy[], summary: OwnLoopSummary): string | null {
  const failed = copies.filter(({ exit }) => exit?.code !== 0);
  if (failed.length > 0) {
    const endings = failed.map(({ index, exit }) => `[${index}] ${exitText(exit)}`);
    return `${formatList(endings)}; see ${failed[0]!.outputFile}`;
  }
  const finished = summary.peers.filter(({ ending }) => ending === 'finished' || ending === 'left').length;
  if (finished < copies.length) {
    return `only ${finished} of ${copies.length} copies finished the run; call swarm.finish() after the training loop`;
  }
  return summary.fingerprintsEqual && summary.fingerprint !== null ? null : 'the copies ended with different weights';
}
