import { formatBytes, formatCount, formatScore, formatSeconds } from '../../../src/support/format.ts';
import { type Bar, barsFigure } from '../../report/bars.ts';
import { peerColors } from '../../report/colors.ts';
import { curvesFigure, type Point } from '../../report/curves.ts';
import type { Figure } from '../../report/figure.ts';
import { overPeers } from '../../report/over-peers.ts';
import { escapeHtml, figureSection, page, table } from '../../report/page.ts';
import { decisivePart } from '../../report/plots/score.ts';
import { bytes, type Quantity, rate, runTime, samples, scoreIn } from '../../report/quantity.ts';
import { spread } from '../../summary/summary.ts';
import type { ComparedRun } from './compared-run.ts';
import { type Comparison, resultOf, type SystemResult, verdict } from './systems.ts';
import { trimmedMean } from './trimmed-mean.ts';
import { formatRate, TUNING_RUNS } from './tune-learning-rate.ts';

const MISSED = 'missed';

/** The column titles for `comparisonRows`. */
export function comparisonTitles({ target, systems }: Comparison): string[] {
  return [
    'system',
    ...(isTuned(systems) ? ['learning rate'] : []),
    'runs',
    'missed',
    'time to target',
    '95 % interval',
    'loading',
    'bytes',
    'samples',
    `final ${target.metric}`,
  ];
}

/** One formatted table row per system. */
export function comparisonRows({ target, systems }: Comparison): string[][] {
  return systems
    .map(resultOf)
    .map(({ name, tunedRate, runs, missed, finalScore, ...toTarget }) => [
      name,
      ...(tunedRate === undefined ? [] : [formatRate(tunedRate)]),
      formatCount(runs),
      formatCount(missed),
      formatSeconds(toTarget.trainingSeconds?.mean ?? null),
      intervalText(toTarget.trainingSeconds),
      formatSeconds(toTarget.loadingSeconds?.mean ?? null),
      formatBytes(toTarget.bytesToTarget?.mean ?? null),
      formatCount(toTarget.samplesToTarget?.mean ?? null),
      formatScore(finalScore?.mean ?? null, target.metric),
    ]);
}

function isTuned(systems: Comparison['systems']): boolean {
  return systems.some(({ rate }) => rate !== null);
}

/** A note on how times were measured, how the learning rates were chosen, and on which results were extrapolated. */
export function comparisonNote({ systems }: Comparison): string {
  const hasHivemind = systems.some(({ name }) => name === 'hivemind');
  const exception = hasHivemind ? ', which hivemind divides by the square root of the number of peers' : '';
  const rates = isTuned(systems)
    ? `Each system's learning rate was tuned in ${TUNING_RUNS} runs on a separate seed.`
    : `All systems use the scenario's learning rate${exception}.`;
  const note = `Times count from the first step. ${rates}`;
  const following = systems.filter(({ runs }) => runs.some(({ follows }) => follows)).map(({ name }) => name);
  if (following.length === 0) return note;
  const reason = 'link speed and step time change how long a synchronous round takes, but not its result';
  return `${note} Most times for ${following.join(' and ')} are extrapolated from other runs, because ${reason}.`;
}

function intervalText(time: SystemResult['trainingSeconds']): string {
  if (time === null || time.low === null || time.high === null) return formatSeconds(null);
  return `${formatSeconds(time.low)} to ${formatSeconds(time.high)}`;
}

/** The heading of a comparison: its scenario, link speed, step time and mode. */
export function comparisonTitle({ scenario, mode, link, step }: Comparison): string {
  const shape = [...(link === null ? [] : [`${link} links`]), ...(step === null ? [] : [`${step} per step`])];
  return [scenario, ...shape, mode].join(', ');
}

/** Renders all comparisons as one self-contained HTML page. */
export function comparisonPage(comparisons: readonly Comparison[]): string {
  const sections = comparisons.map(
    (comparison) => `<h1>${escapeHtml(comparisonTitle(comparison))}</h1>
<p>${escapeHtml(`${verdict(comparison)} ${comparisonNote(comparison)}`)}</p>
${table(comparisonTitles(comparison), comparisonRows(comparison))}
${figures(comparison).map(figureSection).join('\n')}`,
  );
  return page(`Comparison: ${comparisons.map(({ scenario }) => scenario).join(', ')}`, sections.join('\n'));
}

function figures(comparison: Comparison): Figure[] {
  const { systems } = comparison;
  const colors = peerColors(systems.length);
  const results = systems.map(resultOf);
  const bars = (
    title: string,
    x: Quantity,
    of: (result: SystemResult, index: number) => Bar['value'],
    format: (value: number) => string,
  ) =>
    barsFigure(
      title,
      x,
      results.map((result, index) => {
        const value = of(result, index);
        return { name: result.name, color: colors[index]!, value, text: value ? format(value.mean) : MISSED };
      }),
    );
  const speeds = systems.map(({ runs }) => trimmedMean(runs.flatMap(({ samplesPerSecond }) => samplesPerSecond ?? [])));
  return [
    bars('Time to target', runTime, ({ trainingSeconds }) => trainingSeconds, formatSeconds),
    bars('Bytes sent to target', bytes('bytes sent by all peers'), ({ bytesToTarget }) => bytesToTarget, formatBytes),
    bars('Statistical efficiency: samples to target', samples, ({ samplesToTarget }) => samplesToTarget, formatCount),
    bars('Hardware efficiency: samples per second', rate('samples'), (_, index) => speeds[index]!, formatCount),
    scores(comparison, 'time', runTime, curveFromFirstStep),
    scores(comparison, 'bytes sent', bytes('bytes sent by all peers'), ({ byBytes }) => byBytes),
  ];
}

function curveFromFirstStep({ byTime, loadingSeconds }: ComparedRun): Point[] {
  return byTime.map(({ x, y }) => ({ x: x - (loadingSeconds ?? 0), y })).filter(({ x }) => x > 0);
}

/** Plots each system's median score across its runs. */
function scores({ target, systems }: Comparison, by: string, x: Quantity, of: (run: ComparedRun) => Point[]): Figure {
  const { metric, value } = target;
  const colors = peerColors(systems.length);
  const curves = systems.map(({ runs }, index) => ({
    // Use the legend, because most curves end far from the right edge where labels go.
    label: null,
    color: colors[index]!,
    dash: 'solid' as const,
    strong: false,
    points: overPeers(runs.map(of), (values) => spread(values)!.median),
  }));
  const name = `${metric[0]!.toUpperCase()}${metric.slice(1)}`;
  return curvesFigure({
    title: `${name} vs. ${by}`,
    description: `Median ${metric} on held-out samples across the runs of each system, against ${by}`,
    legend: systems.map(({ name }, index) => ({ label: name, color: colors[index]! })),
    x,
    y: scoreIn(metric),
    curves,
    isLogarithmic: true,
    ...decisivePart(
      target,
      curves.flatMap(({ points }) => points),
    ),
    target: { level: value, label: `target ${formatScore(value, metric)}` },
  });
}
