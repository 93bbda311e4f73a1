/** What the results say about the tuning. */
import type { NumberRange } from '../../../src/config/parameter-range.ts';
import { formatList } from '../../../src/support/format.ts';
import type { NamedTuning, Tuning } from '../comparison.ts';
import { parameterName, parametersText } from '../parameters.ts';
import { placeAt, valueAt } from './scale.ts';

interface Span {
  readonly path: string;
  readonly range: NumberRange;
  /** The lowest and the highest value that was tried. */
  readonly from: number;
  readonly to: number;
}

export function tuningNotes(tunings: readonly NamedTuning[], firstSeed: number): string[] {
  const heldOut = tunings.find(({ seed }) => seed !== firstSeed);
  const widened = tunings.flatMap((tuning) =>
    Object.entries(widenedRanges(tuning)).map(
      ([path, [low, high]]) => `${parameterName(path)} of ${tuning.name} to ${low}..${high}`,
    ),
  );
  return [
    ...(heldOut ? [`The trials of the tuning had the seed ${heldOut.seed}, which no measured run has.`] : []),
    ...(widened.length > 0 ? [`The tuning widened these ranges: ${formatList(widened)}.`] : []),
  ];
}

export function tuningWarnings(tuning: NamedTuning): string[] {
  const { name, trials, best, withoutEffect } = tuning;
  const failed = trials.filter(({ failure }) => failure !== null);
  const spans = spansOf(tuning).filter(({ path }) => !withoutEffect.includes(path));
  const edges = spans.filter((span) => isAtEdge(span, best[span.path] as number));
  const atEdges = parametersText(Object.fromEntries(edges.map(({ path }) => [path, best[path]!])));
  return [
    withoutEffect.length > 0 && `With ${name}, ${formatList(withoutEffect.map(parameterName))} had no effect.`,
    edges.length > 0 &&
      `The best trial of ${name} is at the edge of what was tried, with ${atEdges}; more --trials may find a better one.`,
    trials.every(({ seconds }) => seconds === null) &&
      `No trial of ${name} reached the target, so the one with the best score was chosen.`,
    failed.length > 0 &&
      `${failed.length} of ${trials.length} trials of ${name} failed, the first with ${parametersText(failed[0]!.parameters)}; see trials.csv.`,
  ].filter((warning) => warning !== false);
}

/** Returns the ends of each range that the trials have gone beyond. */
export function widenedRanges(tuning: Tuning): Record<string, [low: number, high: number]> {
  const widened = spansOf(tuning).filter(({ range, from, to }) => from < valueAt(range, -1) || to > valueAt(range, 1));
  return Object.fromEntries(
    widened.map(({ path, range, from, to }) => [
      path,
      [Math.min(from, valueAt(range, -1)), Math.max(to, valueAt(range, 1))],
    ]),
  );
}

function spansOf({ ranges, trials }: Tuning): Span[] {
  return Object.entries(ranges).flatMap(([path, range]) => {
    if ('choices' in range) return [];
    const values = trials.map(({ parameters }) => parameters[path] as number);
    return { path, range, from: Math.min(...values), to: Math.max(...values) };
  });
}

/** A value that the parameter cannot go beyond is no edge. */
function isAtEdge({ range, from, to }: Span, value: number): boolean {
  const beyond = (step: number) => valueAt(range, placeAt(range, value) + step);
  return (value === from && beyond(-2) < value) || (value === to && beyond(2) > value);
}
