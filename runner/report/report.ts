import type { Manifest } from '../../src/manifest.ts';
import { formatBytes, formatCount, formatPercent, formatScore, formatSeconds } from '../../src/support/format.ts';
import type { MetricName } from '../../src/tasks/metrics.ts';
import { detailLines, resultLines, type SummaryLine } from '../summary/final-lines.ts';
import { type PeerSummary, type Summary, spread } from '../summary/summary.ts';
import type { Figure } from './figure.ts';
import { ends, type FinishedRun, MAX_SHOWN_PEERS, peerLabel } from './finished-run.ts';
import { escapeHtml, figureSection, page, table } from './page.ts';
import { memoryFigures } from './plots/memory.ts';
import { scoreFigures } from './plots/score.ts';
import { settingsFigures } from './plots/settings.ts';
import { ageFigure } from './plots/staleness.ts';
import { throughputFigure } from './plots/throughput.ts';
import { trafficFigures } from './plots/traffic.ts';

/** Renders a run as one self-contained HTML page, with inline SVG plots and no scripts or external resources. */
export function renderReport(run: FinishedRun): string {
  const { manifest, summary, control, modelFolder, remarks = [] } = run;
  const notes = remarks.map((remark): SummaryLine => ['note', remark]);
  const { topology: _, ...model } = manifest.model;
  const settings = JSON.stringify({ ...manifest, model }, null, 2);
  return page(
    `${manifest.name}: training report`,
    `<h1>${escapeHtml(manifest.name)} <span class="${summary.converged ? 'good' : 'bad'}">${verdict(summary)}</span></h1>
<p>${escapeHtml(runDescription(manifest, summary))}</p>
${definitionList('facts results', resultLines(summary, { modelFolder }))}
${definitionList('facts', [...detailLines(summary, control), ...notes])}
${runFigures(run).map(figureSection).join('\n')}
<h2>Peers</h2>
${peerTable(summary)}
<details><summary>Settings</summary><pre>${escapeHtml(settings)}</pre></details>
<p><br>Manifest <code>${escapeHtml(summary.manifest)}</code></p>`,
  );
}

function definitionList(className: string, lines: readonly SummaryLine[]): string {
  const items = lines.map(([label, text]) => `<dt>${escapeHtml(label)}</dt><dd>${escapeHtml(text)}</dd>`);
  return `<dl class="${className}">${items.join('')}</dl>`;
}

/** All plots of a run, in the order in which they are shown. */
export function runFigures(run: FinishedRun): Figure[] {
  return [
    ...scoreFigures(run),
    ...trafficFigures(run),
    ageFigure(run),
    ...settingsFigures(run),
    throughputFigure(run),
    ...memoryFigures(run),
  ];
}

function verdict(summary: Summary): string {
  return summary.converged
    ? `reached its target in ${formatSeconds(summary.timeToTargetSeconds)}`
    : 'missed its target';
}

/** One line that describes the run: swarm size, model, data, strategy, seed and backend. */
export function runDescription(
  { peers, model, data, seed, exchange }: Manifest,
  { backend, samplesPerSecond }: Summary,
): string {
  const shards = data.labelsPerPeer === null ? '' : `, ${data.labelsPerPeer} labels per peer`;
  const speed = samplesPerSecond === null ? '' : `, ${formatCount(samplesPerSecond)} samples/s`;
  const parts = [
    `${peers} ${peers === 1 ? 'peer' : 'peers'}`,
    model.name,
    `${data.kind}${shards}`,
    `strategy ${exchange.strategy}`,
    `seed ${seed}`,
  ];
  return `${parts.join(' · ')} · backend ${backend ?? 'unknown'}${speed}`;
}

interface Column {
  readonly title: string;
  readonly of: (peer: PeerSummary) => number | null;
  readonly format: (value: number | null) => string;
}

const columnsOf = (metric: MetricName): readonly Column[] => [
  { title: 'rounds', of: ({ rounds }) => rounds, format: formatCount },
  { title: 'samples', of: ({ samples }) => samples, format: formatCount },
  { title: metric, of: (peer) => peer[metric], format: (score) => formatScore(score, metric) },
  ...(metric === 'accuracy'
    ? [{ title: 'local accuracy', of: ({ latentAccuracy }: PeerSummary) => latentAccuracy, format: formatPercent }]
    : []),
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
function peerTable({ peers, target }: Summary): string {
  const columns = columnsOf(target.metric);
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
