import type { MetricName } from '../../src/metrics.ts';
import { formatBytes, formatCount, formatPercent, formatScore, formatSeconds } from '../../src/support/format.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { detailLines, resultLines, type SummaryLine } from '../summary/final-lines.ts';
import type { PeerSummary, Summary } from '../summary/summary.ts';
import type { Figure } from './figure.ts';
import type { FinishedRun } from './finished-run.ts';
import { definitionList, escapeHtml, figureSection, page } from './page.ts';
import { type Column, peerTable } from './peer-table.ts';
import { memoryFigures } from './plots/memory.ts';
import { scoreFigures } from './plots/score.ts';
import { settingsFigure } from './plots/settings.ts';
import { ageFigure } from './plots/staleness.ts';
import { throughputFigure } from './plots/throughput.ts';
import { trafficFigures } from './plots/traffic.ts';
import { workSection } from './work-section.ts';

/** Renders a run as one self-contained HTML page, with inline SVG plots and no scripts or external resources. */
export function renderReport(run: FinishedRun): string {
  const { manifest, summary, control, modelFolder, remarks = [] } = run;
  const notes = remarks.map((remark): SummaryLine => ['note', remark]);
  const { topology: _, ...model } = manifest.model;
  const settings = JSON.stringify({ ...manifest, model }, null, 2);
  return page(
    `${manifest.name}: training report`,
    `<h1>${escapeHtml(manifest.name)} <span class="${summary.converged === false ? 'bad' : 'good'}">${verdict(summary)}</span></h1>
<p>${escapeHtml(runDescription(manifest, summary))}</p>
${definitionList('facts results', resultLines(summary, { modelFolder }))}
${definitionList('facts', [...detailLines(summary, control), ...notes])}
${runFigures(run).map(figureSection).join('\n')}
${workSection(summary.peers)}
<h2>Peers</h2>
${peerTable(summary.peers, columnsOf(summary.target.metric))}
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
