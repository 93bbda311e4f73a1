/** Parses the `--set` of a comparison, which sets, sweeps or tunes a field, for one system or for all. */
import type * as z from 'zod';
import { formsOf, type SchemaNode, schemaNode, typesOf } from '../../src/config/check.ts';
import { leaves, type Override } from '../../src/config/overrides.ts';
import type { NumberRange } from '../../src/config/parameter-range.ts';
import { configError } from '../../src/support/errors.ts';
import type { ParameterValue } from './parameters.ts';

/** The start of an assignment for one system, as in `ako:exchange.partitions=8`. */
const SCOPE = /^(?:custom:)?([^=:]+):/;
const NUMBER = String.raw`-?\d*\.?\d+(?:e[-+]?\d+)?`;
const RANGE = new RegExp(String.raw`^(${NUMBER})\s*\.\.\s*(${NUMBER})$`, 'i');
/** All systems need the same value of these fields. */
const SHARED = /^(target\.|(data\.)?seed$|name$|mode$)/;
/** The fields that have a flag for their lists. */
const LIST_FLAGS: Readonly<Record<string, string>> = {
  peers: '--peers',
  strategy: '--strategies',
  'exchange.strategy': '--strategies',
  'limits.epochs': '--lengths',
  'limits.samples': '--lengths',
};

export type Assignment = {
  /** Null for all systems. */
  readonly system: string | null;
  readonly path: string;
} & ({ readonly values: readonly ParameterValue[] } | { readonly range: NumberRange });

/** The fields of one product's scenarios. */
export interface Fields {
  readonly schema: z.ZodType;
  /** Parses `path=value`. */
  parse(text: string): Override;
}

/** Parses `[SYSTEM:]PATH=VALUE`, where the value may also be `a,b,c` or `LOW..HIGH`. Throws CONFIG_INVALID. */
export function parseAssignments(fields: Fields, texts: readonly string[] = []): Assignment[] {
  return texts.map((text) => {
    const assignment = { system: SCOPE.exec(text)?.[1] ?? null, ...parseUnscoped(fields, text.replace(SCOPE, '')) };
    const { system, path } = assignment;
    if (SHARED.test(path) && (system !== null || !isFixed(assignment)))
      throw configError('--set', 'all systems need the same target and seeds', `give ${path} one value for all`);
    if (Object.hasOwn(LIST_FLAGS, path) && !isFixed(assignment))
      throw configError('--set', `cannot vary ${path}`, `list its values in ${LIST_FLAGS[path]}`);
    return assignment;
  });
}

/** Returns the assignments that give all systems one value, as arguments of `--set`. */
export function commonTexts(assignments: readonly Assignment[]): string[] {
  return assignments
    .filter(isFixed)
    .flatMap(({ system, path, values }) => (system === null ? `${path}=${values[0]}` : []));
}

export function isFixed(assignment: Assignment): assignment is Extract<Assignment, { values: unknown }> {
  return 'values' in assignment && assignment.values.length === 1;
}

/** Throws CONFIG_INVALID if an assignment is for another system. */
export function requireSystems(assignments: readonly Assignment[], names: readonly string[]): void {
  const stray = assignments.find(({ system }) => system !== null && !names.includes(system));
  if (stray === undefined) return;
  const problem = `${stray.system} is not among the compared systems`;
  throw configError('--set', problem, 'correct its name, or add it to --strategies');
}

function parseUnscoped(
  { schema, parse }: Fields,
  text: string,
): { path: string } & ({ values: ParameterValue[] } | { range: NumberRange }) {
  const path = parse(text).path.join('.');
  const written = text.slice(text.indexOf('=') + 1).trim();
  const node = nodeOf(schema, path);
  const types = typesOf(node);
  const [, low, high] = RANGE.exec(written) ?? [];
  if (low !== undefined && types.some((type) => type === 'number' || type === 'integer'))
    return { path, range: rangeOf(path, node, low, high!) };
  const parts = written.split(',').map((part) => part.trim());
  const values = (types.includes('array') || parts.includes('') ? [written] : parts).map((part) => {
    const { value } = parse(`${path}=${part}`);
    return typeof value === 'number' || typeof value === 'boolean' ? value : part;
  });
  return { path, values: [...new Set(values)] };
}

/** Returns the schema of a field, or of an entry of a map. */
function nodeOf(schema: z.ZodType, path: string): SchemaNode {
  const fields = leaves(schemaNode(schema), '');
  return (
    fields.get(path) ?? ([...fields].find(([field]) => path.startsWith(`${field}.`))![1].additionalProperties || {})
  );
}

function rangeOf(path: string, node: SchemaNode, ...ends: [string, string]): NumberRange {
  const [low, high] = [Number(ends[0]), Number(ends[1])];
  if (!(low < high && Number.isFinite(high - low)))
    throw configError(path, `${ends.join('..')} is not a range`, 'write two finite numbers, the smaller one first');
  const field = formsOf(node).find((form) => typesOf(form).some((type) => type === 'number' || type === 'integer'))!;
  const isInteger = typesOf(field).includes('integer');
  if (isInteger && ![low, high].every(Number.isInteger))
    throw configError(path, `takes whole numbers, but got ${ends.join('..')}`, 'round the ends of the range');
  const { minimum, maximum, exclusiveMinimum: above, exclusiveMaximum: below } = field;
  // A logarithmic scale never reaches zero. Otherwise, a search goes halfway to a bound that is itself excluded.
  const lowest = minimum ?? (above === undefined || (low > 0 && above <= 0) ? undefined : (above + low) / 2);
  const min = low === 0 ? Math.max(0, lowest ?? 0) : lowest;
  const max = maximum ?? (below === undefined ? undefined : (below + high) / 2);
  return {
    low,
    high,
    scale: low > 0 ? 'log' : 'linear',
    isWhole: isInteger || ends.every((end) => /^-?\d+$/.test(end)),
    ...(min !== undefined && { min }),
    ...(max !== undefined && { max }),
  };
}
