import { formatCount, formatQuantity, formatSeconds } from '../../../src/support/format.ts';
import { loggedFigures } from '../../script/results/logged-figures.ts';
import { ownLoopDetailLines, ownLoopResultLines } from '../../script/results/own-loop-lines.ts';
import type { OwnLoopSummary } from '../../script/results/own-loop-summary.ts';
import { formatLogged } from '../summary/logged-values.ts';
import type { SummaryLine } from '../summary/summary-line.ts';
import { warningLines } from '../summary/warning-lines.ts';
import type { Figure } from './figure.ts';
import type { OwnLoopPlots } from './finished-run.ts';
import { definitionList, escapeHtml, figureSection, foldedFigures, page, warningList } from './page.ts';
import { peerTable } from './peer-table.ts';
import { memoryFigures } from './plots/memory.ts';
import { settingsFigure } from './plots/settings.ts';
import { ageFigure } from './plots/staleness.ts';
import { throughputFigure } from './plots/throughput.ts';
import { trafficFigures } from './plots/traffic.ts';
import { workSection } from './work-section.ts';

/**
 * Renders a run of a user's own training loop as one self-contained HTML page.
 *
 * @param remarks problems found in the logs
 */
export function renderOwnLoopReport(run: OwnLoopPlots, remarks: readonly string[]): string {
  const { summary } = run;
  const notes = remarks.map((remark): SummaryLine => ['note', remark]);
  return page(
    `${summary.scenario}: training report`,
    `<h1>${escapeHtml(summary.scenario)}${verdict(summary)}</h1>
<p>${escapeHtml(ownLoopDescription(summary))}</p>
${warningList(warningLines(summary.warningMessages).map(([, text]) => text))}
${definitionList('facts results', ownLoopResultLines(summary))}
${definitionList('facts', [...ownLoopDetailLines(summary), ...notes])}
${loggedFigures(run).map(figureSection).join('\n')}
${workSection(summary.peers)}
<h2>Peers</h2>
${peerTable(summary.peers, [{ title: 'steps', of: ({ samples }) => samples, format: formatCount }])}
${foldedFigures('Diagnostic charts', diagnosticFigures(run))}`,
  );
}

/** All plots of the run, in the order in which they are shown. */
export function ownLoopFigures(run: OwnLoopPlots): Figure[] {
  return [...loggedFigures(run), ...diagnosticFigures(run)];
}

function diagnosticFigures(run: OwnLoopPlots): Figure[] {
  const isTuned = run.metrics.peers.some(({ settings }) => settings.points.length > 0);
  return [
    ...trafficFigures(run),
    ageFigure(run),
    ...(isTuned ? [settingsFigure(run)] : []),
    throughputFigure(run, 'steps'),
    ...memoryFigures(run),
  ];
}

/** One line that describes the run: swarm size, model size, framework and speed. */
export function ownLoopDescription({ peers, parameters, backend, samplesPerSecond }: OwnLoopSummary): string {
  return [
    formatQuantity(peers.length, 'peer'),
    formatQuantity(parameters, 'parameter'),
    ...(backend === null ? [] : [backend]),
    ...(samplesPerSecond === null ? [] : [`${formatLogged(samplesPerSecond)} steps/s`]),
  ].join(' · ');
}

function verdict({ converged, timeToTargetSeconds }: OwnLoopSummary): string {
  if (converged === null) return '';
  if (!converged) return ' <span class="bad">missed its target</span>';
  return ` <span class="good">reached its target in ${formatSeconds(timeToTargetSeconds)}</span>`;
}
