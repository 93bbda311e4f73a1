import { readFileSync } from 'node:fs';
import type { Command, Option } from 'commander';
import { markdownTable, withBlock } from '../../benchmarks/blocks.ts';
import * as cli from '../../bin/commands.ts';
import { explain } from '../../bin/exit-status.ts';
import { programFor } from '../../bin/program.ts';
import { scriptScenarioSchema } from '../../loop/script/script-scenario.ts';
import { type SchemaNode, schemaNode } from '../../src/config/check.ts';
import { type Failure, MurmurError } from '../../src/support/errors.ts';
import { PEER_WARNINGS, RUN_WARNINGS, type WarningKind } from '../../src/support/warnings.ts';
import { zooNames } from '../../trainer/models/zoo.ts';
import { scenarioSchema } from '../../trainer/resolver/schema.ts';
import { declarationOf, reExportsOf } from './declarations.ts';
import { pythonSections } from './python-declarations.ts';

export const REFERENCE_FOLDER = new URL('../../docs/reference/', import.meta.url);

const ENTRY_POINTS = {
  murmuration: new URL('../../api/index.ts', import.meta.url),
  'murmuration/swarm': new URL('../../api/swarm.ts', import.meta.url),
};
/** The tables of scenario fields document these types. */
const OMITTED_TYPES = ['ScenarioDefinition', 'ScriptScenarioDefinition'];
const ERRORS_MODULE = new URL('../../src/support/errors.ts', import.meta.url);

/** A scenario field by its dotted path. */
export interface Field {
  readonly path: string;
  readonly doc?: string;
  readonly default?: unknown;
}

/** Returns the pages of the reference that have generated blocks, by file name, with those blocks rebuilt from the code. */
export async function generateReference(): Promise<Map<string, string>> {
  const { commands } = await programFor([], cli.commands, cli.examples);
  const blocksByPage = {
    'commands.md': { commands: commandSections(commands) },
    'scenario-fields.md': { 'scenario-fields': scenarioSection(), 'script-fields': scriptSection() },
    'events.md': {
      'run-warnings': warningTable('run warning', RUN_WARNINGS),
      warnings: warningTable('warning', PEER_WARNINGS),
      errors: errorTable(),
    },
    'python.md': { python: pythonSections() },
    'typescript.md': { api: apiSections() },
  };
  const pages = new Map<string, string>();
  for (const [file, blocks] of Object.entries(blocksByPage)) {
    let page = readReference(file);
    for (const [name, text] of Object.entries(blocks)) page = withBlock(page, name, text);
    pages.set(file, page);
  }
  return pages;
}

export function readReference(file: string): string {
  return readFileSync(new URL(file, REFERENCE_FOLDER), 'utf8');
}

export function scenarioFields(node: SchemaNode = schemaNode(scenarioSchema), prefix = ''): Field[] {
  return Object.entries(node.properties ?? {}).flatMap(([key, child]) =>
    child.properties ? scenarioFields(child, `${prefix}${key}.`) : [{ ...child, path: prefix + key }],
  );
}

const code = (text: string) => `\`${text}\``;
const escapePipes = (text: string) => text.replaceAll('|', '\\|');
/** Keeps Markdown from reading a placeholder such as `<shard>` as an HTML tag. */
const escapeTags = (text: string) => text.replaceAll('<', '\\<');
const visibleOptions = (command: Command) => command.options.filter((option) => !option.hidden);

function describeOption(command: Command, option: Option): string {
  return (option.mandatory ? 'required: ' : '') + command.createHelp().optionDescription(option);
}

/** An option that several commands share is described under the first, and the others link to it. */
function commandSections(commands: readonly Command[]): string {
  const sections = commands.map((command) => {
    const describerOf = (option: Option) =>
      commands.find((other) =>
        visibleOptions(other).some(
          (each) => each.flags === option.flags && describeOption(other, each) === describeOption(command, option),
        ),
      )!;
    return commandSection(command, Map.groupBy(visibleOptions(command), describerOf));
  });
  return sections.join('\n\n');
}

function commandSection(command: Command, optionsByDescriber: ReadonlyMap<Command, Option[]>): string {
  const help = command.createHelp();
  const rows = [
    ...command.registeredArguments.map((argument) => [code(argument.name()), help.argumentDescription(argument)]),
    ...(optionsByDescriber.get(command) ?? []).map((option) => [code(option.flags), describeOption(command, option)]),
  ].map(([name, text]) => [escapePipes(name!), escapePipes(escapeTags(text!))]);
  for (const [other, options] of optionsByDescriber) {
    if (other === command) continue;
    rows.push([options.map(({ long }) => code(long!)).join(', '), `see [${other.name()}](#${other.name()})`]);
  }
  const usage = code(`murmur ${command.name()} ${command.usage()}`);
  const parts = [`## ${command.name()}`, `${usage}: ${escapeTags(command.description())}`];
  if (rows.length > 0) parts.push(markdownTable([['argument', 'meaning'], ...rows]));
  return parts.join('\n\n');
}

function fieldTable(fields: readonly Field[]): string {
  const rows = fields.map((field) => [
    code(field.path),
    field.default === undefined ? '' : code(JSON.stringify(field.default)),
    escapePipes(field.doc ?? ''),
  ]);
  return markdownTable([['field', 'default', 'meaning'], ...rows]);
}

function scriptSection(): string {
  const listed = new Set(scenarioFields().map(({ doc }) => doc));
  return fieldTable(scenarioFields(schemaNode(scriptScenarioSchema)).filter(({ doc }) => !listed.has(doc)));
}

function scenarioSection(): string {
  const fields = scenarioFields();
  return `${fieldTable(fields)}\n\nThe built-in models are ${zooNames.map(code).join(', ')}.`;
}

function warningTable(heading: string, kinds: Record<string, WarningKind>): string {
  return markdownTable([
    [heading, 'meaning'],
    ...Object.entries(kinds).map(([name, { meaning }]) => [code(name), meaning]),
  ]);
}

function errorTable(): string {
  const variants = readFileSync(ERRORS_MODULE, 'utf8').matchAll(/\/\*\* (.*) \*\/\n\s*\| \{\s*code: '(\w+)'/g);
  const rows = [...variants].map(([, doc, name]) => {
    // The exit code depends only on the error code. `sections` is the one field that formatting cannot do without.
    const error = new MurmurError({ code: name, sections: [] } as unknown as Failure);
    return [code(name!), String(explain(error).status), doc!];
  });
  return markdownTable([['error', 'exit code', 'meaning'], ...rows]);
}

function apiSections(): string {
  const printed = new Set<string>();
  const sections = Object.entries(ENTRY_POINTS).map(([specifier, module]) => {
    const exports = reExportsOf(module).toSorted((a, b) => a.name.localeCompare(b.name, 'en'));
    const declarations = exports
      .filter(({ name }) => !OMITTED_TYPES.includes(name))
      .map(declarationOf)
      .map(withoutRepetition)
      .filter((declaration) => !printed.has(declaration));
    for (const declaration of declarations) printed.add(declaration);
    const names = exports.map(({ name }) => code(name)).join(', ');
    // The extra word after `ts` keeps test/pages.test.ts from compiling the block as a program.
    return `## ${specifier}\n\nExports ${names}.\n\n\`\`\`ts declarations\n${declarations.join('\n\n')}\n\`\`\``;
  });
  return sections.join('\n\n');
}

/** The page says once that properties are read-only, and the table of errors describes the variants of `Failure`. */
function withoutRepetition(declaration: string): string {
  return declaration
    .replaceAll(/readonly (?=\w+\??(?::| =) )/g, '')
    .replaceAll(/^ *\/\*\* .* \*\/\n(?= *\| \{ code: )/gm, '');
}
