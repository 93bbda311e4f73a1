import type { MetricName } from '../../../src/config/metrics.ts';
import { formatBytes, formatCount, formatPercent, formatScore, formatSeconds } from '../../../src/support/format.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { dataSharesOf } from '../summary/data-shares.ts';
import { type PeerSummary, representativePeers, type Summary } from '../summary/summary.ts';
import type { SummaryLine } from '../summary/summary-line.ts';
import { detailLines, resultLines } from '../summary/summary-lines.ts';
import { warningLines } from '../summary/warning-lines.ts';
import { peerColors } from './colors.ts';
import type { Figure } from './figure.ts';
import { type FinishedRun, MAX_SHOWN_PEERS } from './finished-run.ts';
import { definitionList, escapeHtml, figureSection, foldedFigures, page, table, warningList } from './page.ts';
import { type Column, peerTable } from './peer-table.ts';
import { sizeFigure } from './plots/file-size.ts';
import { memoryFigures } from './plots/memory.ts';
import { scoreFigures } from './plots/score.ts';
import { settingsFigure } from './plots/settings.ts';
import { ageFigure } from './plots/staleness.ts';
import { throughputFigure } from './plots/throughput.ts';
import { trafficFigures } from './plots/traffic.ts';
import { scoreIn } from './quantity.ts';
import { workSection } from './work-section.ts';

/** Renders a run as one self-contained HTML page, with inline SVG plots and no scripts or external resources. */
export function renderReport(run: FinishedRun): string {
  const { manifest, summary, control, modelFolder, remarks = [] } = run;
  const notes = remarks.map((remark): SummaryLine => ['note', remark]);
  const { topology: _, ...model } = manifest.model;
  const settings = JSON.stringify({ ...manifest, model }, null, 2);
  const [byTime, ...diagnostics] = runFigures(run);
  const shown = [byTime!, ...sizeFigures(summary)];
  return page(
    `${manifest.name}: training report`,
    `<h1>${escapeHtml(manifest.name)} <span class="${summary.converged === false ? 'bad' : 'good'}">${verdict(summary)}</span></h1>
<p>${escapeHtml(runDescription(manifest, summary))}</p>
${warningList(warningLines(summary.warningMessages).map(([, text]) => text))}
${definitionList('facts results', resultLines(summary, { modelFolder }))}
${definitionList('facts', [...detailLines(summary, control), ...notes])}
${shown.map(figureSection).join('\n')}
${dataSection(summary.peers)}
${workSection(summary.peers)}
<h2>Peers</h2>
${peerTable(summary.peers, columnsOf(summary.target.metric))}
${foldedFigures('Diagnostic charts', diagnostics)}
<details><summary>Settings</summary><pre>${escapeHtml(settings)}</pre></details>
<p><br>Manifest <code>${escapeHtml(summary.manifest)}</code></p>`,
  );
}

/** All plots of a run, in the order in which they are shown. */
export function runFigures(run: FinishedRun): Figure[] {
  return [
    ...scoreFigures(run),
    ...trafficFigures(run),
    ageFigure(run),
    ...(run.manifest.exchange.control === 'fixed' ? [] : [settingsFigure(run)]),
    throughputFigure(run, 'samples'),
    ...memoryFigures(run),
  ];
}

/** Plots each kind of replica, if the peers have several. */
function sizeFigures({ peers, target }: Summary): Figure[] {
  const { metric, value } = target;
  const saved = representativePeers(peers).filter((peer) => peer.replicaBytes && peer[metric] !== null);
  const kinds = [...new Set(saved.map(({ replica }) => replica))];
  const series = kinds.map((kind, index) => ({
    label: kind ?? 'dense',
    color: peerColors(kinds.length)[index]!,
    points: saved
      .filter(({ replica }) => replica === kind)
      .map((peer) => ({ x: peer.replicaBytes!, y: peer[metric]! })),
  }));
  return kinds.length > 1 ? [sizeFigure(scoreIn(metric), value, series)] : [];
}

function verdict(summary: Summary): string {
  if (summary.converged === null) return '';
  return summary.converged
    ? `reached its target in ${formatSeconds(summary.timeToTargetSeconds)}`
    : 'missed its target';
}

/** One line that describes the run: swarm size, model, data, strategy, seed and backend. */
export function runDescription(
  { peers, model, data, seed, exchange }: Manifest,
  { backend, samplesPerSecond }: Summary,
): string {
  const shards = [
    data.labelsPerPeer && `${data.labelsPerPeer} labels per peer`,
    data.dirichlet && `Dirichlet split (${data.dirichlet})`,
    data.sizes && 'unequal shards',
  ];
  const speed = samplesPerSecond === null ? '' : `, ${formatCount(samplesPerSecond)} samples/s`;
  const parts = [
    `${peers} ${peers === 1 ? 'peer' : 'peers'}`,
    model.name,
    [data.kind, ...shards].filter(Boolean).join(', '),
    `strategy ${exchange.strategy}`,
    `seed ${seed}`,
  ];
  return `${parts.join(' · ')} · backend ${backend ?? 'unknown'}${speed}`;
}

const columnsOf = (metric: MetricName): readonly Column[] => [
  { title: 'rounds', of: ({ rounds }) => rounds, format: formatCount },
  { title: 'samples', of: ({ samples }) => samples, format: formatCount },
  { title: metric, of: (peer) => peer[metric], format: (score) => formatScore(score, metric) },
  { title: 'model file', of: ({ replicaBytes }) => replicaBytes, format: formatBytes },
  ...(metric === 'accuracy'
    ? [{ title: 'local accuracy', of: ({ latentAccuracy }: PeerSummary) => latentAccuracy, format: formatPercent }]
    : []),
];

/** Renders each peer's share of the training data. The table of a large swarm is folded away. */
function dataSection(peers: readonly PeerSummary[]): string {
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
