import type { PeerName } from '../../../src/sum/origin.ts';
import { peerLabel } from '../report/finished-run.ts';
import { escapeHtml, table } from '../report/page.ts';
import type { PeerMetrics } from '../sinks/run-metrics.ts';
import { pathHints } from './path-hints.ts';

const NOT_CONNECTED = 'not connected';

/** Renders how each running peer is connected to the others, with advice. Returns nothing if no peer reports that. */
export function pathsSection(peers: readonly PeerMetrics[]): string {
  const reporting = peers.filter(({ progress, report, exit }) => progress?.paths && report === null && exit === null);
  const names = new Set(reporting.flatMap(({ progress }) => Object.keys(progress!.paths!)));
  if (names.size === 0) return '';
  // When the page follows one peer's own events, the others are known only by name.
  const known = peers.filter(({ name }) => name !== null && names.has(name));
  const labels = new Map<PeerName, string>(known.map(({ name, index }) => [name!, peerLabel(index)]));
  for (const name of names) if (!labels.has(name)) labels.set(name, `peer …${name.slice(-6)}`);
  const rows = reporting.map(({ index, progress }) => [
    peerLabel(index),
    ...[...labels.keys()].map((name) => {
      const path = progress!.paths![name];
      return path === null ? NOT_CONNECTED : (path ?? '');
    }),
  ]);
  const cells = rows.flat();
  const hints = [
    ...(cells.includes(NOT_CONNECTED) ? [`Not connected: ${pathHints.none}.`] : []),
    ...(cells.includes('relayed') ? [`Relayed: ${pathHints.relayed}.`] : []),
  ];
  return `<h2>Connections</h2>
${table(['', ...labels.values()], rows)}
${hints.map((hint) => `<p>${escapeHtml(hint)}</p>`).join('\n')}`;
}
