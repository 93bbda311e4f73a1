import type { PeerName } from '../../../src/sum/origin.ts';
import { formatCount, formatPercent } from '../../../src/support/format.ts';
import type { PeerMetrics } from '../../events/run-metrics.ts';
import type { FinishedRun } from '../report/finished-run.ts';
import { MAX_SHOWN_PEERS, peerLabel } from '../report/finished-run.ts';
import { escapeHtml, figureSection, page, table } from '../report/page.ts';
import { runDescription, runFigures } from '../report/report.ts';
import { workSection } from '../report/work-section.ts';
import { progressTable } from '../sinks/progress-table.ts';
import type { RunSummary } from '../summary/summary.ts';
import { spread } from '../summary/summary.ts';
import type { FollowedRun } from './followed-run.ts';
import { pathHints } from './path-hints.ts';

const NOT_CONNECTED = 'not connected';

/** The path that the page polls for its content. */
export const CONTENT_PATH = '/content';
const POLL_INTERVAL_MS = 2_000;

/** The outer page. It polls for the content, and shows a notice if the server stops responding. */
export function livePage({ name }: FollowedRun): string {
  const script = `
const content = document.querySelector('main'), lost = document.querySelector('#lost');
async function poll() {
  try {
    const answer = await fetch('${CONTENT_PATH}' + location.search);
    if (!answer.ok) throw new Error();
    content.innerHTML = await answer.text();
    lost.hidden = true;
  } catch { lost.hidden = false; }
  setTimeout(poll, ${POLL_INTERVAL_MS});
}
poll();`;
  const lost = '<p id="lost" class="bad" hidden>murmur watch has stopped. This is the last known state.</p>';
  return page(`${name}: live`, `${lost}<main></main><script>${script}</script>`);
}

/** Returns null until enough is known about the run. */
function soFar({ workload, metrics }: FollowedRun): FinishedRun | null {
  if (metrics.startedAtMs === null || metrics.peers.length === 0) return null;
  return { workload, metrics, summary: workload.summarize(metrics), remarks: [] };
}

/** Renders the current plots as HTML. This takes about half a second. */
export async function liveFigures(followed: FollowedRun): Promise<string> {
  const run = soFar(followed);
  if (run === null) return '';
  const { shown, diagnostic } = await runFigures(run);
  return [...shown, ...diagnostic].map(figureSection).join('\n');
}

/** Renders the page's content around the already rendered `figures`. */
export function liveContent(followed: FollowedRun, figures: string): string {
  const title = escapeHtml(followed.name);
  const run = soFar(followed);
  if (run === null) return `<h1>${title}</h1><p>Waiting for the first event.</p>`;
  const { workload, metrics, summary } = run;
  const [heading, ...rows] = progressTable(workload, metrics);
  return `<h1>${title} ${stateOf(followed, summary)}</h1>
<p>${escapeHtml(runDescription(run))}</p>
${table(heading!, rows)}
${workSection(summary.peers)}
${figures}
<h2>Update delivery</h2>
${deliveryTable(metrics.peers)}
${pathsSection(metrics.peers)}`;
}

function stateOf({ metrics: { peers }, isOver }: FollowedRun, { converged }: RunSummary): string {
  if (converged === null) {
    const seen = peers.filter(({ name }) => name !== null);
    return isOver || (seen.length > 0 && seen.every(({ report }) => report !== null)) ? 'has ended' : 'is running';
  }
  if (converged) return '<span class="good">has reached its target</span>';
  const hasEnded = isOver || peers.every(({ report, exit }) => report !== null || exit !== null);
  return hasEnded ? '<span class="bad">stopped before reaching its target</span>' : 'is running';
}

/** The fraction of each peer's updates that every other peer has applied. A large swarm gets a summary instead. */
function deliveryTable(peers: readonly PeerMetrics[]): string {
  const counts = peers.map(({ name, report, progress }) => {
    const { applied = null, published = 0 } = report ?? progress ?? {};
    return { name, applied, published };
  });
  const isKnown = peers.length <= MAX_SHOWN_PEERS && counts.some(({ applied }) => applied);
  if (!isKnown) return `<p>${escapeHtml(neighborSummary(peers))}</p>`;
  const labels = peers.map(({ index }) => peerLabel(index));
  const rows = counts.map(({ applied }, row) => [
    labels[row]!,
    ...counts.map(({ name, published }, column) => {
      if (column === row || name === null || published === 0) return '';
      return formatPercent(Math.min(1, (applied?.[name] ?? 0) / published));
    }),
  ]);
  return `<p>Each cell shows how many of the column peer's updates the row peer has applied.</p>
${table(['', ...labels], rows)}`;
}

function neighborSummary(peers: readonly PeerMetrics[]): string {
  const feeds = spread(peers.flatMap(({ progress }) => progress?.footprint?.feeds ?? []));
  const links = spread(peers.flatMap(({ progress }) => progress?.footprint?.connections ?? []));
  if (feeds === null || links === null) return 'Not known yet.';
  const sources = `${formatCount(feeds.median)} peers (range: ${formatCount(feeds.min)} to ${formatCount(feeds.max)})`;
  return `The median peer receives updates from ${sources} over ${formatCount(links.median)} connections.`;
}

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
