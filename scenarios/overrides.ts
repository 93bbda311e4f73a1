import { currentPath, withCurrentNames } from '../src/former-names.ts';
import { MurmurError } from '../src/support/errors.ts';
import { formsOf, type SchemaNode, schemaNode, typesOf, unknownField } from './check.ts';
import { type ScenarioDefinition, scenarioSchema, writtenOut } from './define-scenario.ts';

/** One `--set path=value`, its value typed as the field is. */
export interface Override {
  readonly path: readonly string[];
  readonly value: unknown;
}

/** Parses `exchange.localSteps=1`. Whether the value is in range is checked with the whole scenario. */
export function parseOverride(text: string): Override {
  const equals = text.indexOf('=');
  if (equals < 1) {
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field: '--set',
      problem: `expected path=value, got ${JSON.stringify(text)}`,
      hint: 'write for example --set exchange.localSteps=1',
    });
  }
  const path = text.slice(0, equals).trim();
  if (text.replaceAll(' ', '') === 'exchange=auto') return parseOverride('exchange.control=auto');
  if (path === 'task') return parseOverride(`task.name${text.slice(equals)}`);
  const fields = leaves(schemaNode(scenarioSchema), '');
  const node = fields.get(currentPath(path.split('.')).join('.'));
  if (node?.additionalProperties) {
    const hint = `set its entries one by one, for example --set ${path}.NAME=...`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: path, problem: 'has an entry for each name', hint });
  }
  if (node) return { path: path.split('.'), value: typed(node, text.slice(equals + 1).trim()) };
  // The key of a record is everything after the field, because a column's name may contain dots.
  const record = [...fields].find(
    ([field, { additionalProperties }]) => additionalProperties && path.startsWith(`${field}.`),
  );
  if (record) {
    const [field] = record;
    return { path: [...field.split('.'), path.slice(field.length + 1)], value: text.slice(equals + 1).trim() };
  }
  const inside = [...fields.keys()].find((field) => field.startsWith(`${path}.`));
  if (inside === undefined) throw unknownField(path, 'unknown', path, [...fields.keys()]);
  throw new MurmurError({
    code: 'CONFIG_INVALID',
    field: path,
    problem: 'is a section, not a field',
    hint: `set its fields one by one, for example --set ${inside}=...`,
  });
}

/** The definition with the overrides in place, later ones over earlier ones; the given one is left as it is. */
export function applyOverrides(definition: ScenarioDefinition, overrides: readonly Override[]): ScenarioDefinition {
  // One field under two names is refused here, as it is in a script.
  withCurrentNames(overrides.reduce((given, { path, value }) => assign(given, path, value), {}));
  return overrides.reduce(
    (changed, { path, value }) => assign(changed, currentPath(path), value),
    writtenOut(definition),
  );
}

function assign<T>(target: T, [key, ...rest]: readonly string[], value: unknown): T {
  const held = (target as Record<string, unknown>)[key!];
  return { ...target, [key!]: rest.length === 0 ? value : assign(held ?? {}, rest, value) };
}

/** Every settable field by its dotted path. */
function leaves(node: SchemaNode, prefix: string): Map<string, SchemaNode> {
  const found = new Map<string, SchemaNode>();
  for (const [key, child] of Object.entries(node.properties ?? {})) {
    if (child.properties) for (const [path, leaf] of leaves(child, `${prefix}${key}.`)) found.set(path, leaf);
    else found.set(prefix + key, child);
  }
  return found;
}

/** `null`, a truth value, a number or a list where the field takes one and the text is one; else the text itself. */
function typed(node: SchemaNode, text: string): unknown {
  const kinds = new Set(typesOf(node));
  if (kinds.has('null') && text === 'null') return null;
  if (kinds.has('boolean') && ['true', 'false'].includes(text)) return text === 'true';
  if ((kinds.has('number') || kinds.has('integer')) && text !== '' && Number.isFinite(Number(text)))
    return Number(text);
  // Of one value where a field takes that, too.
  if (kinds.has('array') && (kinds.size === 1 || /[[,]/.test(text))) {
    const inner = text.replace(/^\[(.*)\]$/, '$1').trim();
    const items = formsOf(node).find((form) => form.items)?.items ?? {};
    return inner === '' ? [] : inner.split(',').map((part) => typed(items, part.trim()));
  }
  return text;
}
