/** Turns the assignments of a system into its rows. */
import type { NumberRange, ParameterRange } from '../../src/config/parameter-range.ts';
import type { Assignment } from './assignments.ts';
import { type ParameterRanges, type ParameterValues, parametersText } from './parameters.ts';

/** One combination of the values that a system sweeps. */
export interface Variant {
  /** Everything that `--set` has given a value. */
  readonly parameters: ParameterValues;
  /** Those of them that not all systems have. */
  readonly own: ParameterValues;
  /** Those of them that come from a list. */
  readonly swept: ParameterValues;
  /** What is left to tune. */
  readonly ranges: ParameterRanges;
}

/** What a strategy allows for a parameter. */
export type Bounds = Pick<NumberRange, 'min' | 'max' | 'isWhole'>;

/**
 * Returns a system's variants. An assignment for the system replaces one for all, and a later one replaces an earlier one.
 *
 * @param takes Whether an assignment for all systems applies to this one.
 */
export function variantsOf(
  assignments: readonly Assignment[],
  name: string,
  takes: (path: string) => boolean,
): Variant[] {
  const common = assignments.filter(({ system, path }) => system === null && takes(path));
  const scoped = assignments.filter(({ system }) => system === name);
  const applied = [...new Map([...common, ...scoped].map((each) => [each.path, each])).values()];
  const ranges = Object.fromEntries(applied.flatMap((each) => ('range' in each ? [[each.path, each.range]] : [])));
  let variants: Variant[] = [{ parameters: {}, own: {}, swept: {}, ranges }];
  for (const { system, path, values } of applied.filter((each) => 'values' in each))
    variants = variants.flatMap(({ parameters, own, swept }) =>
      values.map((value) => ({
        parameters: { ...parameters, [path]: value },
        own: system !== null || values.length > 1 ? { ...own, [path]: value } : own,
        swept: values.length > 1 ? { ...swept, [path]: value } : swept,
        ranges,
      })),
    );
  return variants;
}

/** Adds a strategy's own ranges for the parameters that `--set` leaves open, and keeps those of `--set` within its bounds. */
export function withRanges(
  variant: Variant,
  own: ParameterRanges,
  bounds: Readonly<Record<string, Bounds | ParameterRange>>,
): Variant {
  const given = Object.entries(variant.ranges).map(([path, range]) => [path, bounded(range, bounds[path])]);
  const open = Object.entries(own).filter(([path]) => !(path in variant.parameters || path in variant.ranges));
  return { ...variant, ranges: Object.fromEntries([...given, ...open]) };
}

/** Returns a name such as `powersgd, rank=2`. */
export function variantName(name: string, { swept }: Pick<Variant, 'swept'>): string {
  return [name, parametersText(swept)].filter(Boolean).join(', ');
}

/** Returns the values with which a variant's scenario has to be valid: the low ends of its ranges, and the high ones. */
export function cornersOf({ ranges }: Variant): ParameterValues[] {
  return (['low', 'high'] as const).map((end) =>
    Object.fromEntries(
      Object.entries(ranges).map(([path, range]) => [path, 'choices' in range ? range.choices[0]! : range[end]]),
    ),
  );
}

function bounded(range: ParameterRange, bounds: Bounds | ParameterRange | undefined): ParameterRange {
  if (bounds === undefined || 'choices' in bounds || 'choices' in range) return range;
  return {
    ...range,
    ...(bounds.isWhole && { isWhole: true }),
    ...(bounds.min !== undefined && { min: Math.min(bounds.min, range.low) }),
    ...(bounds.max !== undefined && { max: Math.max(bounds.max, range.high) }),
  };
}
