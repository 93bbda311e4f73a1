import type { Manifest } from '../../src/manifest.ts';
import { formatBytes, formatCount, formatScore, formatSeconds, formatShare } from '../../src/support/format.ts';
import type { MetricName } from '../../src/tasks/metrics.ts';
import { finalLines } from '../summary/final-lines.ts';
import { type PeerSummary, type Summary, spread } from '../summary/summary.ts';
import type { Figure } from './figure.ts';
import { ends, type FinishedRun, MAX_SHOWN_PEERS, peerLabel } from './finished-run.ts';
import { escapeHtml, figureSection, page, table } from './page.ts';
import { ageFigure } from './plots/age.ts';
import { memoryFigures } from './plots/memory.ts';
import { scoreFigures } from './plots/score.ts';
import { settingsFigures } from './plots/settings.ts';
import { throughputFigure } from './plots/throughput.ts';
import { trafficFigures } from './plots/traffic.ts';

/** A run as one HTML page that needs nothing but itself: plots as inline SVG, no script, no address. */
export function renderReport(run: FinishedRun): string {
  const { manifest, summary, control, remarks = [] } = run;
  const notes = remarks.map((remark): [string, string] => ['note', remark]);
  const facts = [...finalLines(summary, control), ...notes].map(
    ([label, text]) => `<dt>${escapeHtml(label)}</dt><dd>${escapeHtml(text)}</dd>`,
  );
  const { topology: _, ...model } = manifest.model;
  const settings = JSON.stringify({ ...manifest, model }, null, 2);
  return page(
    `${manifest.name}: run of a swarm`,
    `<h1>${escapeHtml(manifest.name)} <span class="${summary.converged ? 'good' : 'bad'}">${verdict(summary)}</span></h1>
<p>${escapeHtml(lead(manifest, summary))}</p>
<dl class="facts">${facts.join('')}</dl>
${runFigures(run).map(figureSection).join('\n')}
<h2>Peers</h2>
${peerTable(summary)}
<details><summary>Settings</summary><pre>${escapeHtml(settings)}</pre></details>
<p><br>Manifest <code>${escapeHtml(summary.manifest)}</code></p>`,
  );
}

/** All that has a course over time or bytes. */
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

/** Model, data and settings in a line. */
export function lead({ peers, model, data, seed, exchange }: Manifest, { backend, samplesPerSecond }: Summary): string {
  const shards = data.labelsPerPeer === null ? '' : `, ${data.labelsPerPeer} labels a peer`;
  const speed = samplesPerSecond === null ? '' : `, ${formatCount(samplesPerSecond)} samples/s`;
  const parts = [
    `${peers} peers`,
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
    ? [{ title: 'latent', of: ({ latentAccuracy }: PeerSummary) => latentAccuracy, format: formatShare }]
    : []),
  { title: 'sent', of: ({ bytesSent }) => bytesSent, format: formatBytes },
  { title: 'received', of: ({ bytesReceived }) => bytesReceived, format: formatBytes },
  { title: 'computing', of: ({ computeSeconds }) => computeSeconds, format: formatSeconds },
  { title: 'coding', of: ({ codecSeconds }) => codecSeconds, format: formatSeconds },
  { title: 'blocked', of: ({ blockedSeconds }) => blockedSeconds, format: formatSeconds },
  { title: 'applied', of: ({ appliedShare }) => appliedShare, format: formatShare },
  { title: 'age p50', of: ({ updateAgeSeconds }) => updateAgeSeconds?.p50 ?? null, format: formatSeconds },
  { title: 'age p99', of: ({ updateAgeSeconds }) => updateAgeSeconds?.p99 ?? null, format: formatSeconds },
  { title: 'feeds', of: ({ feeds }) => feeds, format: formatCount },
  { title: 'links', of: ({ connections }) => connections, format: formatCount },
  { title: 'peak memory', of: ({ peakRssBytes }) => peakRssBytes, format: formatBytes },
];

/** A row a peer or, of many, the median and the ends of each column by itself; `summary.json` has them all. */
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

/** Letters of a name that tell it from others in a table. */
const SHORT_NAME = 6;

/** Names begin alike and end differently; `summary.json` has them whole. */
function shortName(name: string | null): string {
  if (name === null) return '–';
  return name.length > SHORT_NAME ? `…${name.slice(-SHORT_NAME)}` : name;
}
