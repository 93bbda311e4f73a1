import { configError } from '../support/errors.ts';
import { nearest } from '../support/nearest-name.ts';

export interface MethodParameter {
  readonly default: number;
  readonly min?: number;
  readonly max?: number;
  readonly isInteger?: boolean;
  /** For a strategy, the range in which `murmur compare --tune` starts to search. */
  readonly tune?: readonly [low: number, high: number];
}

/** A number is short for `{ default }`. */
export type DeclaredParameters<Name extends string = string> = Readonly<Record<Name, number | MethodParameter>>;

/** A section of a scenario or manifest that sets parameters. */
export interface GivenParameters {
  readonly parameters?: Readonly<Record<string, number>> | undefined;
}

/** Returns the values of a method's parameters in a run. */
export function parameterValues<Name extends string>(
  { parameters: given }: GivenParameters,
  declared: DeclaredParameters<Name> | undefined,
): Record<Name, number> {
  return Object.fromEntries(entriesOf(declared).map(([name, each]) => [name, given?.[name] ?? each.default])) as never;
}

/** Throws CONFIG_INVALID if a value is outside its declared range. */
export function requireParameterRanges(section: string, given: GivenParameters, declared?: DeclaredParameters): void {
  for (const [name, { min = -Infinity, max = Infinity, isInteger }] of entriesOf(declared)) {
    const value = parameterValues(given, declared)[name]!;
    if (value >= min && value <= max && (!isInteger || Number.isInteger(value))) continue;
    const problem = `expected ${isInteger ? 'an integer' : 'a number'} from ${min} to ${max}, got ${value}`;
    throw configError(`${section}.parameters.${name}`, problem, 'choose a value in that range');
  }
}

/**
 * Throws CONFIG_INVALID for a parameter that none of the methods has. A comparison passes one method's parameters to the
 * others too, so `methods` are all of their kind.
 */
export function requireKnownParameters(
  section: string,
  { parameters = {} }: GivenParameters,
  kind: string,
  methods: readonly { readonly parameters?: DeclaredParameters | undefined }[],
): void {
  const known = methods.flatMap((each) => Object.keys(each.parameters ?? {}));
  const unknown = Object.keys(parameters).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const near = nearest(unknown, known);
  const hint = near === null ? 'remove it' : `did you mean ${near}?`;
  throw configError(`${section}.parameters.${unknown}`, `is not a parameter of any ${kind}`, hint);
}

function entriesOf(declared: DeclaredParameters = {}): [string, MethodParameter][] {
  return Object.entries(declared).map(([name, each]) => [name, typeof each === 'number' ? { default: each } : each]);
}
