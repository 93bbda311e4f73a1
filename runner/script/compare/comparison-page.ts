import { formatSeconds } from '../../../src/support/format.ts';
import { printable } from '../../../src/support/printable.ts';
import { barsFigure } from '../../report/bars.ts';
import { peerColors, swarmColor } from '../../report/colors.ts';
import { curvesFigure } from '../../report/curves.ts';
import type { Figure } from '../../report/figure.ts';
import { overPeers } from '../../report/over-peers.ts';
import { escapeHtml, figureSection, page, table } from '../../report/page.ts';
import { runTime } from '../../report/quantity.ts';
import { goalText } from '../../summary/logged-values.ts';
import { spread } from '../../summary/summary.ts';
import type { ScriptComparison } from './script-comparison.ts';
import { medianSecondsOf, scriptComparisonNotes, scriptComparisonRows, scriptVerdict } from './script-comparison.ts';

/** Renders the comparisons of one script as a self-contained page. */
export function scriptComparisonPage(comparisons: readonly ScriptComparison[]): string {
  const { name, target } = comparisons[0]!;
  const title = `${name}: time to ${goalText(target)}`;
  return page(title, `<h1>${escapeHtml(title)}</h1>\n${comparisons.map(section).join('\n')}`);
}

function section(comparison: ScriptComparison): string {
  const [head, ...rows] = scriptComparisonRows(comparison);
  const colors = [swarmColor, ...peerColors(comparison.systems.length - 1)];
  return `<p><strong>${escapeHtml(scriptVerdict(comparison))}</strong></p>
<p>${escapeHtml(scriptComparisonNotes(comparison).join(' '))}</p>
${table(head!, rows)}
${[timesFigure(comparison, colors), scoresFigure(comparison, colors)].map(figureSection).join('\n')}`;
}

/** A line on each bar spans the seeds. */
function timesFigure({ systems }: ScriptComparison, colors: readonly string[]): Figure {
  const bars = systems.map((system, index) => {
    const seconds = medianSecondsOf(system);
    const range = spread(system.runs.flatMap(({ timeToTargetSeconds }) => timeToTargetSeconds ?? []));
    const value = seconds === null ? null : { mean: seconds, low: range!.min, high: range!.max };
    return { name: system.name, color: colors[index]!, value, text: value ? formatSeconds(seconds) : 'not reached' };
  });
  return barsFigure('Time to target', runTime, bars);
}

function scoresFigure({ systems, target }: ScriptComparison, colors: readonly string[]): Figure {
  const metric = printable(target.metric);
  const legend = systems.map(({ name }, index) => ({ label: name, color: colors[index]!, dash: 'solid' as const }));
  const curves = systems.map(({ runs }, index) => ({
    ...legend[index]!,
    label: null,
    strong: true,
    points: overPeers(
      runs.map(({ curve }) => curve),
      (values) => spread(values)!.median,
    ),
  }));
  return curvesFigure({
    title: `${metric} vs. time`,
    description: `The median ${metric} of one machine and of each swarm, against time`,
    legend,
    x: runTime,
    y: { name: metric, units: [[1, '']] },
    curves,
    yFrom: Math.min(target.value, ...curves.flatMap(({ points }) => points.map(({ y }) => y))),
    target: { level: target.value, label: `target ${target.value}` },
  });
}
