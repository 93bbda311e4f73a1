import { formatBytes, formatCount, formatPercent, formatSeconds } from '../../../src/support/format.ts';
import { type PeerSummary, spread } from '../summary/summary.ts';
import type { Column } from '../workload.ts';
import { ends, MAX_SHOWN_PEERS, peerLabel } from './finished-run.ts';
import { table } from './page.ts';

/** The columns that every kind of run has. */
const exchangeColumns: readonly Column<PeerSummary>[] = [
  { title: 'sent', of: ({ bytesSent }) => bytesSent, format: formatBytes },
  { title: 'received', of: ({ bytesReceived }) => bytesReceived, format: formatBytes },
  { title: 'compute time', of: ({ computeSeconds }) => computeSeconds, format: formatSeconds },
  { title: 'codec time', of: ({ codecSeconds }) => codecSeconds, format: formatSeconds },
  { title: 'blocked time', of: ({ blockedSeconds }) => blockedSeconds, format: formatSeconds },
  { title: 'updates applied', of: ({ appliedShare }) => appliedShare, format: formatPercent },
  { title: 'staleness p50', of: ({ updateAgeSeconds }) => updateAgeSeconds?.p50 ?? null, format: formatSeconds },
  { title: 'staleness p99', of: ({ updateAgeSeconds }) => updateAgeSeconds?.p99 ?? null, format: formatSeconds },
  { title: 'feeds', of: ({ feeds }) => feeds, format: formatCount },
  { title: 'links', of: ({ connections }) => connections, format: formatCount },
  { title: 'peak memory', of: ({ peakRssBytes }) => peakRssBytes, format: formatBytes },
];

/** A table with one row per peer. A large swarm gets the median, minimum and maximum of each column instead. */
export function peerTable(peers: readonly PeerSummary[], trainingColumns: readonly Column<PeerSummary>[]): string {
  const columns = [...trainingColumns, ...exchangeColumns];
  const rows =
    peers.length > MAX_SHOWN_PEERS
      ? ends.map((end) => [
          end,
          ...columns.map(({ of, format }) => format(spread(peers.flatMap((peer) => of(peer) ?? []))?.[end] ?? null)),
          '',
        ])
      : peers.map((peer, index) => [
          peerLabel(index),
          ...columns.map(({ of, format }) => format(of(peer))),
          shortName(peer.peer),
        ]);
  return table(['peer', ...columns.map(({ title }) => title), 'name'], rows);
}

/** The number of characters of a peer's name shown in the table. */
const SHORT_NAME = 6;

/** Keeps the end of a peer's name, because all peer IDs share a prefix. `summary.json` has the full names. */
function shortName(name: string | null): string {
  if (name === null) return '–';
  return name.length > SHORT_NAME ? `…${name.slice(-SHORT_NAME)}` : name;
}
