/** Maps the places of a search to the values of a range. Its low end is at -1, its middle at 0 and its high end at 1. */
import type { NumberRange, ParameterRange } from '../../../src/config/parameter-range.ts';
import type { ParameterValue } from '../parameters.ts';

/** Values are rounded to this many digits of the range's width, so that users can read and type them. */
const DIGITS = 3;
/** An end of a range is used as it is, unless it has more digits than someone would write. */
const MAX_WRITTEN_DIGITS = 10;
/** The most that `toFixed` takes. */
const MAX_DECIMALS = 100;

export function valueAt(range: NumberRange, place: number): number {
  const { low, high, scale = 'log', isWhole } = range;
  const { min = Number.NEGATIVE_INFINITY, max = Number.POSITIVE_INFINITY } = range;
  const share = (place + 1) / 2;
  const exact = scale === 'log' ? low * (high / low) ** share : low + share * (high - low);
  if (isWhole) {
    const lowest = Math.max(Math.ceil(min), scale === 'log' ? 1 : min);
    return Math.min(Math.floor(max), Math.max(lowest, Math.round(exact))) + 0;
  }
  const magnitude = (width: number) => Math.floor(Math.log10(width));
  const near =
    scale === 'log'
      ? exact.toPrecision(DIGITS - 1 - Math.min(-1, magnitude(1 - low / high)))
      : exact.toFixed(Math.min(MAX_DECIMALS, Math.max(0, DIGITS - 1 - magnitude(high - low))));
  const end = [low, high][share];
  const isWritten = end !== undefined && Number(end.toPrecision(MAX_WRITTEN_DIGITS)) === end;
  const rounded = isWritten ? end : Number(near);
  return Math.min(max, Math.max(min, rounded)) + 0;
}

export function placeAt({ low, high, scale = 'log' }: NumberRange, value: number): number {
  const share = scale === 'log' ? Math.log(value / low) / Math.log(high / low) : (value - low) / (high - low);
  return 2 * share - 1;
}

export function middleOf(range: ParameterRange): ParameterValue {
  return 'choices' in range ? range.choices[(range.choices.length - 1) >> 1]! : valueAt(range, 0);
}

/** Returns up to `count` evenly spaced values of a range, or all of its choices. */
export function spacedValues(range: ParameterRange, count: number): readonly ParameterValue[] {
  if ('choices' in range) return range.choices;
  const linear = { ...range, scale: 'linear' } as const;
  return [...new Set(Array.from({ length: count }, (_, k) => valueAt(linear, (2 * k) / Math.max(1, count - 1) - 1)))];
}
