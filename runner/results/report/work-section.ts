import type { Limit } from '../../../peer/events/events.ts';
import { formatPercent, formatQuantity } from '../../../src/support/format.ts';
import type { PeerSummary } from '../summary/summary.ts';
import { MAX_SHOWN_PEERS, peerLabel } from './finished-run.ts';
import { escapeHtml, table } from './page.ts';

const advice: Readonly<Record<Limit, string>> = {
  compute: 'The link carries all that is useful, so only faster steps would help.',
  uplink:
    'The uplink or the budget makes the updates sparse. A relay or a well-connected peer would forward larger ones.',
  downlink: 'The updates of the others arrive late. A budget on those peers would let the downlink keep up.',
  forwarder: 'The forwarder cannot pass on more. Raise its budget, unless its uplink or the downlinks are full.',
  sidecar: 'Syncs cannot keep up with the steps, so passes are long. More processor cores or longer steps would help.',
  device: 'Copies between the device and the host hold up the steps. Longer steps would help.',
  'short run': 'Joining and finishing take a large part of the run. A longer one would gain more.',
};

/** Renders each peer's share of the work and what limits it. Returns nothing until a peer has trained. */
export function workSection(peers: readonly PeerSummary[]): string {
  if (peers.every(({ workShare }) => workShare === null)) return '';
  const limits = [...new Set(peers.flatMap(({ limit }) => limit ?? []))];
  const rows = peers.length > MAX_SHOWN_PEERS ? rowsByLimit(peers) : rowsByPeer(peers);
  const notes = limits.map((limit) => `<p>${escapeHtml(`Limited by ${limit}: ${advice[limit]}`)}</p>`);
  return `<h2>Work and limits</h2>
${table(['peer', 'share of the work', 'limited by'], rows)}
${notes.join('\n')}`;
}

function rowsByPeer(peers: readonly PeerSummary[]): string[][] {
  return peers.flatMap(({ peer, workShare, limit }, index) =>
    peer === null ? [] : [[peerLabel(index), formatPercent(workShare), limit ?? '–']],
  );
}

function rowsByLimit(peers: readonly PeerSummary[]): string[][] {
  return [...Map.groupBy(peers, ({ limit }) => limit)].map(([limit, group]) => {
    const share = group.reduce((sum, { workShare }) => sum + (workShare ?? 0), 0);
    return [formatQuantity(group.length, 'peer'), formatPercent(share), limit ?? '–'];
  });
}
