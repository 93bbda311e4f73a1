import { formatCount, formatPercent, formatSeconds } from '../../../src/support/format.ts';
import { dataSharesOf } from '../summary/data-shares.ts';
import type { PeerSummary, RunSummary } from '../summary/summary.ts';
import type { SummaryLine } from '../summary/summary-line.ts';
import { detailLines, resultLines } from '../summary/summary-lines.ts';
import { warningLines } from '../summary/warning-lines.ts';
import type { Figure } from './figure.ts';
import { type FinishedRun, MAX_SHOWN_PEERS } from './finished-run.ts';
import { definitionList, escapeHtml, figureSection, foldedFigures, page, table, warningList } from './page.ts';
import { peerTable } from './peer-table.ts';
import { memoryFigures } from './plots/memory.ts';
import { settingsFigure } from './plots/settings.ts';
import { ageFigure } from './plots/staleness.ts';
import { throughputFigure } from './plots/throughput.ts';
import { trafficFigures } from './plots/traffic.ts';
import { workSection } from './work-section.ts';

const CUT_SHORT = ' <span class="bad">(cut short by its time limit)</span>';

/** Renders a run as one self-contained HTML page, with inline SVG plots and no scripts or external resources. */
export async function renderReport(run: FinishedRun): Promise<string> {
  const { workload, summary, remarks } = run;
  const notes = remarks.map((remark): SummaryLine => ['note', remark]);
  const { shown, diagnostic } = await runFigures(run);
  return page(
    `${summary.scenario}: training report`,
    `<h1>${escapeHtml(summary.scenario)}${verdict(summary)}${summary.stopReason === 'seconds' ? CUT_SHORT : ''}</h1>
<p>${escapeHtml(runDescription(run))}</p>
${warningList(warningLines(summary.warningMessages).map(([, text]) => text))}
${definitionList('facts results', resultLines(run))}
${definitionList('facts', [...detailLines(run), ...notes])}
${shown.map(figureSection).join('\n')}
${dataSection(summary.peers)}
${workSection(summary.peers)}
<h2>Peers</h2>
${peerTable(summary.peers, workload.peerColumns)}
${foldedFigures('Diagnostic charts', diagnostic)}
${settingsSection(run)}`,
  );
}

/** All plots of a run, in the order in which they are shown. */
export async function runFigures(run: FinishedRun): Promise<{ shown: Figure[]; diagnostic: Figure[] }> {
  const { workload, metrics, summary } = run;
  const { shown, diagnostic } = await workload.figuresOf(metrics, summary);
  const isTuned = metrics.peers.some(({ settings }) => settings.points.length > 0);
  const exchange = [...trafficFigures(run), ageFigure(run), ...(isTuned ? [settingsFigure(run)] : [])];
  return {
    shown,
    diagnostic: [...diagnostic, ...exchange, throughputFigure(run, workload.unit), ...memoryFigures(run)],
  };
}

export function runDescription({ workload, summary }: FinishedRun): string {
  return workload.describe(summary).join(' · ');
}

function verdict({ converged, timeToTargetSeconds: seconds }: RunSummary): string {
  if (converged === null) return '';
  if (!converged) return ' <span class="bad">missed its target</span>';
  return ` <span class="good">reached its target${seconds === null ? '' : ` in ${formatSeconds(seconds)}`}</span>`;
}

function settingsSection({ workload, summary }: FinishedRun): string {
  // A model's topology would fill the page.
  const texts = Object.values(workload.settingsFiles).map((settings) =>
    JSON.stringify(settings, (key, value) => (key === 'topology' && typeof value === 'object' ? undefined : value), 2),
  );
  if (texts.length === 0) return '';
  return `<details><summary>Settings</summary><pre>${escapeHtml(texts.join('\n'))}</pre></details>
<p><br>Manifest <code>${escapeHtml(summary.manifest ?? '')}</code></p>`;
}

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
