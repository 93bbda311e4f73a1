/** The fields of a scenario that a comparison sets, sweeps or tunes. */
import type { ParameterRange } from '../../src/config/parameter-range.ts';

export type ParameterValue = number | string | boolean;
/** By the path of their field. */
export type ParameterValues = Readonly<Record<string, ParameterValue>>;
export type ParameterRanges = Readonly<Record<string, ParameterRange>>;

/** Drops the start of a path such as `parameters.rank`. */
export function parameterName(path: string): string {
  return path.replace(/^(\w+\.)?parameters\./, '');
}

/** Returns text such as `rank=2, bits=16`. */
export function parametersText(values: ParameterValues): string {
  return Object.entries(values)
    .map(([path, value]) => `${parameterName(path)}=${value}`)
    .join(', ');
}

/** Returns the arguments of `--set` that give these values. */
export function assignmentTexts(values: ParameterValues): string[] {
  return Object.entries(values).map(([path, value]) => `${path}=${value}`);
}
