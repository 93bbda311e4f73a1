/** Turns the assignments of a system into its rows. */
import type { NumberRange, ParameterRange } from '../../src/config/parameter-range.ts';
import type { Assignment } from './assignments.ts';
import { type ParameterRanges, type ParameterValues, parametersText } from './parameters.ts';

/** One combination of the values that a system sweeps. */
export interface Variant {
  /** Everything that `--set` has given a value, including `swept`. */
  readonly parameters: ParameterValues;
  readonly swept: ParameterValues;
  /** What is left to tune. */
  readonly ranges: ParameterRanges;
}

/**
 * Returns a system's variants. An assignment for the system replaces one for all, and a later one replaces an earlier one.
 *
 * @param own The strategy's own ranges. They also bound those of `--set`.
 * @param tunesOwn Whether to tune those that `--set` leaves open.
 */
export function variantsOf(
  assignments: readonly Assignment[],
  name: string,
  own: ParameterRanges,
  tunesOwn: boolean,
): Variant[] {
  const applied = [null, name].flatMap((scope) => assignments.filter(({ system }) => system === scope));
  const byPath = new Map(applied.map((each) => [each.path, each]));
  const given = [...byPath.values()].flatMap((each) =>
    'range' in each ? [[each.path, bounded(each.range, own[each.path])] as const] : [],
  );
  const open = tunesOwn ? Object.entries(own).filter(([path]) => !byPath.has(path)) : [];
  let variants: Variant[] = [{ parameters: {}, swept: {}, ranges: Object.fromEntries([...given, ...open]) }];
  for (const { path, values } of [...byPath.values()].filter((each) => 'values' in each))
    variants = variants.flatMap(({ parameters, swept, ranges }) =>
      values.map((value) => ({
        parameters: { ...parameters, [path]: value },
        swept: values.length > 1 ? { ...swept, [path]: value } : swept,
        ranges,
      })),
    );
  return variants;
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

function bounded(range: NumberRange, own: ParameterRange | undefined): NumberRange {
  if (own === undefined || 'choices' in own) return range;
  return {
    ...range,
    ...(own.isWhole && { isWhole: true }),
    ...(own.min !== undefined && { min: Math.min(own.min, range.low) }),
    ...(own.max !== undefined && { max: Math.max(own.max, range.high) }),
  };
}
