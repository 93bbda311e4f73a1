import { formatCount, formatShare } from '../../src/support/format.ts';
import { MAX_SHOWN_PEERS, peerLabel } from '../report/finished-run.ts';
import { escapeHtml, figureSection, page, table } from '../report/page.ts';
import { lead, runFigures } from '../report/report.ts';
import { progressTable } from '../sinks/progress-table.ts';
import type { PeerMetrics } from '../sinks/run-metrics.ts';
import { spread, summarize } from '../summary/summary.ts';
import type { FollowedRun } from './followed-run.ts';

/** Where the page asks for its content, and how often. */
export const CONTENT_PATH = '/content';
const ASK_EVERY_MS = 2_000;

/** The page around the content, which it fetches again and again; where nobody answers any more it says so. */
export function livePage({ manifest }: FollowedRun): string {
  const script = `
const content = document.querySelector('main'), lost = document.querySelector('#lost');
async function look() {
  try {
    const answer = await fetch('${CONTENT_PATH}');
    content.innerHTML = await answer.text();
    lost.hidden = true;
  } catch { lost.hidden = false; }
  setTimeout(look, ${ASK_EVERY_MS});
}
look();`;
  const lost = '<p id="lost" class="bad" hidden>murmur watch has ended: this is what was known last.</p>';
  return page(`${manifest.name}: live`, `${lost}<main></main><script>${script}</script>`);
}

/** The plots of all that is known now, as HTML; they take half a second. */
export function liveFigures({ manifest, metrics, startedAtMs }: FollowedRun): string {
  if (startedAtMs === null) return '';
  const summary = summarize(manifest, metrics, startedAtMs);
  return runFigures({ manifest, metrics, summary, control: null, startedAtMs }).map(figureSection).join('\n');
}

/** The rest of the page, around the plots. */
export function liveContent(run: FollowedRun, figures: string): string {
  const { manifest, metrics, startedAtMs } = run;
  const title = escapeHtml(manifest.name);
  if (startedAtMs === null) return `<h1>${title}</h1><p>Nobody has told anything yet.</p>`;
  const summary = summarize(manifest, metrics, startedAtMs);
  const [heading, ...rows] = progressTable(manifest, metrics);
  return `<h1>${title} ${stateOf(run)}</h1>
<p>${escapeHtml(lead(manifest, summary))}</p>
${table(heading!, rows)}
${figures}
<h2>Who hears whom</h2>
${hearing(metrics.peers)}`;
}

function stateOf({ metrics: { converged, peers }, isOver }: FollowedRun): string {
  if (converged !== null) return '<span class="good">has reached its target</span>';
  const hasEnded = isOver || peers.every(({ report, exit }) => report !== null || exit !== null);
  return hasEnded ? '<span class="bad">has ended without its target</span>' : 'is under way';
}

/** How much of what each peer has published each other one has applied; of many peers, from how many they take updates. */
function hearing(peers: readonly PeerMetrics[]): string {
  const told = peers.map(({ name, report, progress }) => {
    const { applied = null, published = 0 } = report ?? progress ?? {};
    return { name, applied, published };
  });
  const isKnown = peers.length <= MAX_SHOWN_PEERS && told.some(({ applied }) => applied);
  if (!isKnown) return `<p>${escapeHtml(fewNeighbors(peers))}</p>`;
  const labels = peers.map(({ index }) => peerLabel(index));
  const rows = told.map(({ applied }, row) => [
    labels[row]!,
    ...told.map(({ name, published }, column) => {
      if (column === row || name === null || published === 0) return '';
      return formatShare(Math.min(1, (applied?.[name] ?? 0) / published));
    }),
  ]);
  return `<p>The share of each column's updates that the row's peer has applied.</p>
${table(['', ...labels], rows)}`;
}

function fewNeighbors(peers: readonly PeerMetrics[]): string {
  const feeds = spread(peers.flatMap(({ progress }) => progress?.footprint?.feeds ?? []));
  const links = spread(peers.flatMap(({ progress }) => progress?.footprint?.connections ?? []));
  if (feeds === null || links === null) return 'Not known yet.';
  return `The median peer takes updates from ${formatCount(feeds.median)} others (${formatCount(feeds.min)} to ${formatCount(feeds.max)}) over ${formatCount(links.median)} connections.`;
}
