import { formatCount, formatPercent } from '../../../src/support/format.ts';
import { dataSharesOf } from '../summary/data-shares.ts';
import type { PeerSummary } from '../summary/summary.ts';
import { MAX_SHOWN_PEERS } from './finished-run.ts';
import { table } from './page.ts';

/** Renders each peer's share of the training data. The table of a large swarm is folded away. */
export function dataSection(peers: readonly PeerSummary[]): string {
  const shares = dataSharesOf(peers);
  if (shares.length < 2) return '';
  const hasClasses = shares.some(({ classes }) => classes !== '');
  const content = table(
    ['peer', 'training samples', 'share of the data', ...(hasClasses ? ['classes'] : [])],
    shares.map(({ peer, samples, share, classes }) => [
      peer,
      formatCount(samples),
      formatPercent(share),
      ...(hasClasses ? [classes] : []),
    ]),
  );
  return shares.length > MAX_SHOWN_PEERS
    ? `<details><summary>Data</summary>${content}</details>`
    : `<h2>Data</h2>\n${content}`;
}
