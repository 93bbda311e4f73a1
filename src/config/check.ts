import * as z from 'zod';
import { configError, type MurmurError } from '../support/errors.ts';
import { formatCount } from '../support/format.ts';
import { nearest } from '../support/nearest-name.ts';
import { tryOrNull } from '../support/try-or-null.ts';

/** The subset of JSON Schema that our schemas produce. Error messages and the reference are generated from it. */
export interface SchemaNode {
  readonly type?: string | readonly string[];
  /** What the field expects, for error messages. */
  readonly description?: string;
  /** What the field means, for the reference. */
  readonly doc?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly anyOf?: readonly SchemaNode[];
  readonly oneOf?: readonly SchemaNode[];
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  /** The schema of a record's values, or false for an object with fixed keys. */
  readonly additionalProperties?: SchemaNode | false;
  readonly required?: readonly string[];
  readonly items?: SchemaNode;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly exclusiveMinimum?: number;
  readonly exclusiveMaximum?: number;
}

const converted = new WeakMap<z.ZodType, SchemaNode>();

/** Converts a schema to JSON Schema. That takes tens of milliseconds, so it is done once. */
export function schemaNode(schema: z.ZodType): SchemaNode {
  const convert = () => z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }) as SchemaNode;
  return converted.getOrInsertComputed(schema, convert);
}

/** Error messages truncate a wrong value to this length. */
const MAX_SHOWN_LENGTH = 60;

/** How error messages refer to the value that is being checked. */
export interface Checked {
  /** For example "the scenario", or a file name. */
  readonly name: string;
  /** Returns the advice for a wrong field. */
  readonly hint: (field: string) => string;
}

/**
 * Parses a value. Throws CONFIG_INVALID for its first problem, with the field's path and the expected and actual
 * values. An unknown key is reported first, because a typo often explains a missing one.
 */
export function check<S extends z.ZodType>(schema: S, value: unknown, { name, hint }: Checked): z.output<S> {
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const issues = parsed.error.issues;
  const issue = issues.find((each) => each.code === 'unrecognized_keys') ?? issues[0]!;
  const root = schemaNode(schema);
  const node = nodeAt(root, issue.path);
  const field = (path: readonly PropertyKey[]) => path.map(String).join('.') || name;
  if (issue.code === 'unrecognized_keys') {
    const key = issue.keys[0]!;
    throw unknownField(field([...issue.path, key]), `unknown in ${name}`, key, Object.keys(node?.properties ?? {}));
  }
  const found = issue.path.reduce<unknown>((part, key) => (part as Record<PropertyKey, unknown>)?.[key], value);
  const path = found === undefined ? [...issue.path, ...firstRequired(node)] : issue.path;
  const expected = path === issue.path ? node : nodeAt(root, path);
  // A custom rule without a description supplies its own message.
  const isOwnRule = issue.code === 'custom' && expected?.description === undefined;
  const wanted = expected === null || isOwnRule ? issue.message : expectation(expected);
  throw configError(
    field(path),
    lengthProblem(issue, found) ?? `expected ${wanted}, got ${shown(found)}`,
    hint(field(path.filter((key) => typeof key === 'string'))),
  );
}

/** Names the limit that a list or a string exceeds. Returns null for any other issue. */
function lengthProblem(issue: z.core.$ZodIssue, found: unknown): string | null {
  if (issue.code !== 'too_big' || issue.exact || !(Array.isArray(found) || typeof found === 'string')) return null;
  const unit = Array.isArray(found) ? 'items' : 'characters';
  return `has ${formatCount(found.length)} ${unit}, but the limit is ${formatCount(Number(issue.maximum))}`;
}

/** The path from a missing section to its first required field. */
function firstRequired(node: SchemaNode | null): string[] {
  const key = node?.required?.[0];
  return key === undefined ? [] : [key, ...firstRequired(node?.properties?.[key] ?? null)];
}

/** The error for an unknown name, with a suggestion if a known one is similar. */
export function unknownField(field: string, problem: string, typed: string, known: readonly string[]): MurmurError {
  const near = nearest(typed, known);
  return configError(field, problem, near === null ? `use one of ${known.join(', ')}` : `did you mean ${near}?`);
}

function nodeAt(root: SchemaNode, path: readonly PropertyKey[]): SchemaNode | null {
  let node: SchemaNode | undefined = root;
  for (const key of path) {
    const forms: readonly SchemaNode[] = formsOf(node ?? {});
    const parts = forms.map(({ items, properties, additionalProperties }) =>
      typeof key === 'number' ? items : (properties?.[String(key)] ?? (additionalProperties || undefined)),
    );
    node = parts.find((part) => part !== undefined);
  }
  return node ?? null;
}

/** The alternatives of a union, or the node itself. */
export function formsOf(node: SchemaNode): readonly SchemaNode[] {
  return (node.anyOf ?? node.oneOf)?.flatMap(formsOf) ?? [node];
}

/** Describes the expected value, for example "an integer of at least 1 and at most 10000". */
function expectation(node: SchemaNode): string {
  if (node.description !== undefined) return node.description;
  const forms = node.anyOf ?? node.oneOf;
  if (forms) return [...new Set(forms.map(expectation))].join(' or ');
  if (node.enum) return `one of ${node.enum.map((each) => JSON.stringify(each)).join(', ')}`;
  if ('const' in node) return JSON.stringify(node.const);
  return typesOf(node)
    .map((type) => typeInWords(type, node))
    .join(' or ');
}

/** The JSON types that a field accepts. */
export function typesOf(node: SchemaNode): readonly string[] {
  return formsOf(node).flatMap((each) => each.type ?? []);
}

function typeInWords(type: string, node: SchemaNode): string {
  switch (type) {
    case 'integer':
      return `an integer${bounds(node)}`;
    case 'number':
      return `a number${bounds(node)}`;
    case 'array':
      return node.items ? `a list, each ${expectation(node.items)}` : 'a list';
    case 'string':
      return 'a string';
    case 'object':
      return node.properties ? `a section with ${Object.keys(node.properties).join(', ')}` : 'a section';
    default:
      return type;
  }
}

function bounds(node: SchemaNode): string {
  const parts: string[] = [];
  if (node.exclusiveMinimum !== undefined) parts.push(`above ${node.exclusiveMinimum}`);
  if (node.minimum !== undefined && node.minimum > Number.MIN_SAFE_INTEGER) parts.push(`of at least ${node.minimum}`);
  if (node.exclusiveMaximum !== undefined) parts.push(`below ${node.exclusiveMaximum}`);
  if (node.maximum !== undefined && node.maximum < Number.MAX_SAFE_INTEGER) parts.push(`at most ${node.maximum}`);
  return parts.length > 0 ? ` ${parts.join(' and ')}` : '';
}

function shown(value: unknown): string {
  if (value === undefined) return 'nothing';
  // JSON cannot represent some values, such as cycles and BigInts.
  const text = tryOrNull(() => JSON.stringify(value)) ?? typeof value;
  return text.length > MAX_SHOWN_LENGTH ? `${text.slice(0, MAX_SHOWN_LENGTH)}...` : text;
}

/** Whether a value is an object. Any other value is passed on for the schema to reject. */
export function isSection(value: unknown): value is Record<string, unknown> {
  return value !== null && typeof value === 'object' && !Array.isArray(value);
}
