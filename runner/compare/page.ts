import { formatBytes, formatCount, formatList, formatSeconds } from '../../src/support/format.ts';
import { printable } from '../../src/support/printable.ts';
import { type Bar, barsFigure } from '../results/report/bars.ts';
import { peerColors } from '../results/report/colors.ts';
import { curvesFigure, type Point } from '../results/report/curves.ts';
import type { Figure } from '../results/report/figure.ts';
import { escapeHtml, figureSection, foldedFigures, page, table, warningList } from '../results/report/page.ts';
import { sizeFigure } from '../results/report/plots/file-size.ts';
import { bytes, type Quantity, rate, runTime, samples, steps } from '../results/report/quantity.ts';
import { medianCurve } from '../results/report/score-curves.ts';
import { spread } from '../results/summary/summary.ts';
import type { Comparison } from './comparison.ts';
import { figureFile } from './figure-file.ts';
import { type Findings, tableOf } from './findings.ts';
import { countsCompleteRuns } from './lengths.ts';
import { costOf, type Row, rowsOf, type SeedResult } from './rows.ts';
import type { Section, Sweep } from './sweep.ts';
import { sweepsOf, sweepTable } from './sweep.ts';
import { sweepFigures } from './sweep-figures.ts';
import type { Estimate } from './trimmed-mean.ts';

const SENT = bytes('bytes sent by all peers');
/** The first scores would squeeze all others, so the axis shows this multiple of their median distance from the target. */
const SHOWN_DISTANCES = 6;
/** A file's name has two titles, and most file systems allow 255 bytes. */
const MAX_SLUG_LENGTH = 100;

/** Renders all settings as one self-contained page. */
export function comparisonPage(sections: readonly Section[]): string {
  const { command, version } = sections[0]!.findings.provenance;
  const sweeps = sweepsOf(sections);
  const body = [
    ...sweeps.map(sweepSection),
    ...sections.map(sectionOf),
    `<p>Murmuration ${escapeHtml(version)} made this page with <code>${escapeHtml(command)}</code></p>`,
  ];
  return page(`Comparison: ${sweeps[0]?.name ?? sections[0]!.comparison.title}`, body.join('\n'));
}

/** Renders each figure of the page as an SVG file. Returns the files' contents by their names. */
export function figureFiles(sections: readonly Section[]): Map<string, string> {
  const sweeps = sweepsOf(sections);
  const groups = [
    ...sweeps.map((sweep) => ({ subject: sweep.name, figures: sweepFigures(sweep), isOnly: sweeps.length === 1 })),
    ...sections.map(({ comparison, findings }) => ({
      subject: comparison.title,
      figures: Object.values(figuresOf(comparison, findings)).flat(),
      isOnly: sections.length === 1,
    })),
  ];
  const files = new Map<string, string>();
  for (const { subject, figures, isOnly } of groups) {
    for (const figure of figures) {
      const stem = (isOnly ? [figure.title] : [subject, figure.title]).map(slugOf).join('-');
      const content = figureFile(figure, subject);
      if (content !== null) files.set(`${stem}${files.has(`${stem}.svg`) ? `-${files.size}` : ''}.svg`, content);
    }
  }
  return files;
}

function slugOf(title: string): string {
  return (title.toLowerCase().match(/[a-z\d]+/g) ?? []).join('-').slice(0, MAX_SLUG_LENGTH);
}

function sweepSection(sweep: Sweep): string {
  const [head, ...rows] = sweepTable(sweep);
  const title = `${sweep.name}: time to target by ${formatList(sweep.axes.map(({ name }) => name))}`;
  const note = '<p><br>With several seeds, vertical lines are 95% intervals.</p>';
  return [`<h1>${escapeHtml(title)}</h1>`, ...sweepFigures(sweep).map(figureSection), note, table(head!, rows)].join(
    '\n',
  );
}

function sectionOf({ comparison, findings }: Section): string {
  const { verdict, command, warnings, notes, provenance } = findings;
  const [head, ...rows] = tableOf(comparison, findings);
  const { results, details } = figuresOf(comparison, findings);
  return [
    `<h1>${escapeHtml(comparison.title)}</h1>`,
    `<p><strong>${escapeHtml(command === null ? verdict : verdict.slice(0, -command.length))}</strong></p>`,
    ...(command === null ? [] : [`<p><code>${escapeHtml(command)}</code></p>`]),
    warningList(warnings),
    table(head!, rows),
    `<p><br>${escapeHtml([...notes, seedsText(provenance.seeds)].join(' '))}</p>`,
    ...results.map(figureSection),
    foldedFigures('Bytes and efficiency', details),
  ].join('\n');
}

function seedsText(seeds: readonly number[]): string {
  return seeds.length === 1 ? `The seed was ${seeds[0]}.` : `The seeds were ${seeds[0]} to ${seeds.at(-1)}.`;
}

function figuresOf(comparison: Comparison, findings: Findings): Record<'results' | 'details', Figure[]> {
  const { unit, target } = comparison;
  const metric = printable(target.metric);
  const rows = rowsOf(comparison);
  const colors = peerColors(rows.length);
  const bars = (
    title: string,
    x: Quantity,
    estimate: (row: Row) => Estimate | null,
    format: (value: number) => string,
  ) => {
    const barOf = (row: Row, index: number): Bar => {
      const { name, seconds } = row;
      const value = estimate(row);
      return {
        name: printable(name),
        color: colors[index]!,
        value,
        text: value ? format(value.mean) : seconds ? 'not measured' : 'not reached',
      };
    };
    return barsFigure(title, x, rows.map(barOf));
  };
  const costBars = (title: string, x: Quantity, select: (result: SeedResult) => number | null, format = formatCount) =>
    bars(title, x, (row) => costOf(row.results, select), format);
  const curves = (key: 'byTime' | 'byBytes', by: string, x: Quantity): Figure[] => {
    if (!countsCompleteRuns(comparison)) {
      const median = ({ results }: Row) => medianCurve(results.map((result) => result[key]));
      return [scoresFigure(comparison, `Median ${metric} vs. ${by}`, x, (row) => [median(row)])];
    }
    if (rows.every(({ system }) => system.firstRuns.length === 0)) return [];
    const firstCurves = ({ system, replica }: Row) =>
      system.firstRuns.flatMap(({ replicas }) =>
        replicas.filter((each) => each.replica === replica).map((each) => each[key]),
      );
    return [scoresFigure(comparison, `The scenario as written: ${metric} vs. ${by}`, x, firstCurves)];
  };
  const byLength = ({ results }: Row) => results.map((result) => result.byLength);
  const sizes = findings.rows.map(({ name, fileBytes, finalScore }, index) => ({
    label: name,
    color: colors[index]!,
    points: fileBytes && finalScore !== null ? [{ x: fileBytes, y: finalScore }] : [],
  }));
  const hasSizes = rows.some(({ replica }) => replica !== null) && sizes.some(({ points }) => points.length > 0);
  return {
    results: [
      bars('Time to target', runTime, ({ seconds }) => seconds, formatSeconds),
      ...curves('byTime', 'time', runTime),
      ...(countsCompleteRuns(comparison)
        ? [scoresFigure(comparison, `Complete runs: final ${metric} vs. time`, runTime, byLength, true)]
        : []),
      ...(hasSizes ? [sizeFigure({ name: metric, units: [[1, '']] }, target.value, sizes)] : []),
    ],
    details: [
      ...curves('byBytes', 'bytes sent', SENT),
      costBars('Bytes sent to target', SENT, (result) => result.bytes, formatBytes),
      costBars(`Statistical efficiency: ${unit} to target`, { samples, steps }[unit], (result) => result.samples),
      costBars(`Hardware efficiency: ${unit} per second`, rate(unit), ({ run }) => run.samplesPerSecond),
    ],
  };
}

function scoresFigure(
  comparison: Comparison,
  title: string,
  x: Quantity,
  curvesOf: (row: Row) => readonly (readonly Point[])[],
  hasDots = false,
): Figure {
  const { metric, value } = comparison.target;
  const rows = rowsOf(comparison);
  const legend = peerColors(rows.length).map((color, index) => ({ label: rows[index]!.name, color }));
  const curves = rows.flatMap((row, index) =>
    curvesOf(row).map((points) => ({
      ...legend[index]!,
      label: null,
      dash: 'solid' as const,
      strong: false,
      hasDots,
      points,
    })),
  );
  const scores = [value, ...curves.flatMap(({ points }) => points.map(({ y }) => y))];
  const { min, max } = spread(scores)!;
  const reach =
    SHOWN_DISTANCES * spread(scores.map((score) => Math.abs(score - value)))!.median || Number.POSITIVE_INFINITY;
  return curvesFigure({
    title,
    description: `${title}, for each system`,
    legend,
    x,
    y: { name: printable(metric), units: [[1, '']] },
    curves,
    isLogarithmic: true,
    yFrom: Math.max(min, value - reach),
    yTo: Math.min(max, value + reach),
    target: { level: value, label: `target ${value}` },
  });
}
