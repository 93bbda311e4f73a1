import type * as z from 'zod';
import { configError } from '../support/errors.ts';
import { formsOf, type SchemaNode, schemaNode, typesOf, unknownField } from './check.ts';

/** One `--set path=value`, with the value converted to the field's type. */
export interface Override {
  readonly path: readonly string[];
  readonly value: unknown;
}

/** Parses `path=value` for a schema. Ranges are checked later, with the whole scenario. Throws CONFIG_INVALID. */
export function parseAssignment(schema: z.ZodType, text: string): Override {
  const equals = text.indexOf('=');
  if (equals < 1) {
    throw configError('--set', `expected path=value, got ${JSON.stringify(text)}`, 'for example, --set peers=2');
  }
  const path = text.slice(0, equals).trim();
  const fields = leaves(schemaNode(schema), '');
  const node = fields.get(path);
  if (node?.additionalProperties) {
    const hint = `set its entries one by one, for example --set ${path}.NAME=...`;
    throw configError(path, 'is a map, not a single value', hint);
  }
  const value = text.slice(equals + 1).trim();
  // A file name may contain a comma, so only brackets make a list of paths.
  if (node && path === 'data.path' && !/^(null|\[.*\])$/.test(value)) return { path: path.split('.'), value };
  if (node) return { path: path.split('.'), value: isJsonList(node, value) ? jsonOf(path, value) : typed(node, value) };
  // The key of a record is everything after the field, because a column's name may contain dots.
  const record = [...fields].find(
    ([field, { additionalProperties }]) => additionalProperties && path.startsWith(`${field}.`),
  );
  if (record) {
    const [field, { additionalProperties: entry }] = record;
    return { path: [...field.split('.'), path.slice(field.length + 1)], value: typed(entry as SchemaNode, value) };
  }
  const inside = [...fields.keys()].find((field) => field.startsWith(`${path}.`));
  const namesake = [...fields.keys()].filter((field) => field.endsWith(`.${path}`));
  if (inside === undefined && namesake.length === 1)
    throw configError(path, 'unknown field', `did you mean ${namesake[0]}?`);
  if (inside === undefined) throw unknownField(path, 'unknown field', path, [...fields.keys()]);
  throw configError(path, 'is a section, not a field', `set its fields one by one, for example --set ${inside}=...`);
}

/** Returns a copy of the target with a value at a path. */
export function assign<T>(target: T, [key, ...rest]: readonly string[], value: unknown): T {
  const held = (target as Record<string, unknown>)[key!];
  return { ...target, [key!]: rest.length === 0 ? value : assign(held ?? {}, rest, value) };
}

/** Every settable field by its dotted path. */
export function leaves(node: SchemaNode, prefix: string): Map<string, SchemaNode> {
  const found = new Map<string, SchemaNode>();
  for (const [key, child] of Object.entries(node.properties ?? {})) {
    if (child.properties) for (const [path, leaf] of leaves(child, `${prefix}${key}.`)) found.set(path, leaf);
    else found.set(prefix + key, child);
  }
  return found;
}

/** A list of objects, lists or quoted strings cannot be split at its commas. */
function isJsonList(node: SchemaNode, text: string): boolean {
  return typesOf(node).includes('array') && /^(\[\s*["[{]|\{)/.test(text);
}

function jsonOf(field: string, text: string): unknown {
  try {
    return [JSON.parse(text)].flat();
  } catch (error) {
    const problem = `is not valid JSON (${(error as Error).message})`;
    const hint = 'put keys and strings in double quotes, and the whole assignment in single quotes';
    throw configError(field, problem, hint);
  }
}

/** Converts the text to null, a boolean, a number or a list if the field accepts that type. */
function typed(node: SchemaNode, text: string): unknown {
  const kinds = new Set(typesOf(node));
  if (kinds.has('null') && text === 'null') return null;
  if (kinds.has('boolean') && ['true', 'false'].includes(text)) return text === 'true';
  if ((kinds.has('number') || kinds.has('integer')) && text !== '' && Number.isFinite(Number(text)))
    return Number(text);
  // If a field accepts both a single value and a list, only a bracket or a comma makes it a list.
  if (kinds.has('array') && (kinds.size === 1 || /[[,]/.test(text))) {
    const inner = text.replace(/^\[(.*)\]$/, '$1').trim();
    const items = formsOf(node).find((form) => form.items)?.items ?? {};
    return inner === '' ? [] : inner.split(',').map((part) => typed(items, part.trim()));
  }
  return text;
}
