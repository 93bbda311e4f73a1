/** Decides which systems train a script, and with which parameters. */
import { parse } from 'node:path';
import { type Assignment, type Fields, requireSystems } from '../../runner/compare/assignments.ts';
import { ONE_MACHINE } from '../../runner/compare/comparison.ts';
import { assignmentTexts, type ParameterValues } from '../../runner/compare/parameters.ts';
import { cornersOf, type Variant, variantsOf, withRanges } from '../../runner/compare/variants.ts';
import { unknownField } from '../../src/config/check.ts';
import { parseAssignment } from '../../src/config/overrides.ts';
import { configError } from '../../src/support/errors.ts';
import {
  applyScriptOverrides,
  resolveScriptScenario,
  runNameOf,
  type ScriptScenario,
  scriptScenarioSchema,
} from '../script/script-scenario.ts';
import { DISTRIBUTED, isStrategyFile, OWN_STRATEGY, RIVALS } from '../script/strategies.ts';

/** The start of the path of a script's parameter. */
export const PARAMETERS = 'parameters.';
/** The fields that do not affect one machine. */
const SWARM_FIELDS = /^(budget$|simulation\.(links\.|faults$))/;
/** The fields that say what a system is. */
const SYSTEM_FIELDS = ['strategy', 'command', 'peers'];

export const SCRIPT_FIELDS: Fields = {
  schema: scriptScenarioSchema,
  parse: (text) => parseAssignment(scriptScenarioSchema, text),
};

export interface EntrantOptions {
  readonly strategies?: readonly string[] | undefined;
  readonly rivals?: readonly (readonly string[])[] | undefined;
  readonly baseline?: readonly string[] | undefined;
  readonly tune?: boolean | undefined;
}

interface Program {
  /** The name by which `--set` knows it. */
  readonly name: string;
  readonly isBaseline: boolean;
  readonly strategy: string;
  readonly command: readonly string[];
}

/** One machine, a strategy or a rival's script, with one combination of its swept values. */
export interface Entrant extends Program, Variant {
  /** The scenario's parameters that it takes. */
  readonly inherited: ScriptScenario['parameters'];
}

/** Returns the systems, with one machine first. Throws CONFIG_INVALID. */
export function entrantsOf(
  scenario: ScriptScenario,
  assignments: readonly Assignment[],
  options: EntrantOptions,
): Entrant[] {
  const programs = programsOf(scenario, options);
  requireSystems(
    assignments,
    programs.map(({ name }) => name),
  );
  const isInCommand = (path: string) => programs.some(({ command }) => hasParameter(command, path));
  const applies = (program: Program, path: string) => {
    if (!path.startsWith(PARAMETERS)) return !(program.isBaseline && SWARM_FIELDS.test(path));
    return hasParameter(program.command, path) || (takesParameters(program) && !isInCommand(path));
  };
  for (const assignment of assignments) requireEffect(assignment, programs, applies);
  return programs.flatMap((program) => {
    const { name, strategy, command } = program;
    const isSet = (path: string) => assignments.some((each) => each.system === null && each.path === path);
    // The parameters of the scenario's own strategy mean nothing to another.
    const isInherited = (path: string) =>
      hasParameter(command, path) || (applies(program, path) && (strategy === scenario.strategy || isSet(path)));
    const inherited = Object.fromEntries(
      Object.entries(scenario.parameters).filter(([key]) => isInherited(PARAMETERS + key)),
    );
    const ranges = Object.fromEntries(
      Object.entries(RIVALS[strategy] ?? {})
        .map(([key, range]) => [PARAMETERS + key, range] as const)
        .filter(([path]) => !hasParameter(command, path)),
    );
    return variantsOf(assignments, name, (path) => applies(program, path)).map((variant) => {
      const entrant = { ...program, ...withRanges(variant, options.tune ? ranges : {}, ranges), inherited };
      for (const corner of cornersOf(variant)) scenarioOf(entrant, scenario, corner);
      return entrant;
    });
  });
}

/** Whether any swarm has another strategy than the sidecar's. */
export function hasRivals(entrants: readonly Entrant[]): boolean {
  return entrants.some(({ strategy }) => strategy !== OWN_STRATEGY);
}

/** Returns the scenario with which an entrant runs. Throws CONFIG_INVALID. */
export function scenarioOf(entrant: Entrant, common: ScriptScenario, tuned: ParameterValues = {}): ScriptScenario {
  const { strategy, command, inherited: parameters, own } = entrant;
  const definition = { ...common, target: common.target ?? undefined, strategy, command: [...command], parameters };
  return resolveScriptScenario(applyScriptOverrides(definition, assignmentTexts({ ...own, ...tuned })));
}

/** Returns the scenario with which the steps of an entrant's command are timed. It has no rival's strategy. */
export function timedScenario(entrant: Entrant, common: ScriptScenario): ScriptScenario {
  const { command, parameters } = scenarioOf(entrant, common, cornersOf(entrant)[0]);
  const named = Object.entries(parameters).filter(([key]) => hasParameter(command, PARAMETERS + key));
  const strategy = entrant.strategy === DISTRIBUTED ? DISTRIBUTED : OWN_STRATEGY;
  return { ...common, command, strategy, parameters: Object.fromEntries(named) };
}

function programsOf(scenario: ScriptScenario, { strategies, rivals = [], baseline }: EntrantOptions): Program[] {
  const { command } = scenario;
  const listed = [...new Set(strategies ?? [scenario.strategy])];
  const isDefault = strategies === undefined || listed.join() === OWN_STRATEGY;
  const hasOneMachine = isDefault || listed.includes(ONE_MACHINE);
  if (baseline !== undefined && !hasOneMachine)
    throw configError('--baseline', `is the command of ${ONE_MACHINE}`, `add ${ONE_MACHINE} to --strategies`);
  // A command that does not call `join` has no sidecar, even alone.
  const isDistributed = baseline === undefined && [scenario.strategy, ...listed].includes(DISTRIBUTED);
  const alone = {
    name: ONE_MACHINE,
    isBaseline: true,
    strategy: isDistributed ? DISTRIBUTED : OWN_STRATEGY,
    command: baseline ?? command,
  };
  const programs = [
    ...(hasOneMachine ? [alone] : []),
    ...listed
      .filter((strategy) => strategy !== ONE_MACHINE)
      .map((strategy) => ({ name: nameOf(strategy), isBaseline: false, strategy, command })),
    ...rivals.map((own) => {
      if (own.length === 0) throw configError('--rival', 'is empty', "pass a command, such as 'python ring.py'");
      const name = runNameOf({ ...scenario, name: undefined, command: [...own] });
      return { name, isBaseline: false, strategy: DISTRIBUTED, command: own };
    }),
  ];
  const twice = programs.find(({ name }, index) => programs.findIndex((each) => each.name === name) < index);
  if (twice === undefined) return programs;
  const hint = 'rename a file, or sweep a parameter of one script with --set';
  throw configError(rivals.length > 0 ? '--rival' : '--strategies', `two systems are named ${twice.name}`, hint);
}

function nameOf(strategy: string): string {
  if (isStrategyFile(strategy)) return parse(strategy).name;
  const known = [OWN_STRATEGY, ...Object.keys(RIVALS), DISTRIBUTED, ONE_MACHINE];
  if (known.includes(strategy)) return strategy;
  const problem = `${JSON.stringify(strategy)} is neither a strategy for a script nor a Python file`;
  throw unknownField('--strategies', problem, strategy, known);
}

function requireEffect(
  assignment: Assignment,
  programs: readonly Program[],
  applies: (program: Program, path: string) => boolean,
): void {
  const { system, path } = assignment;
  if (system !== null && SYSTEM_FIELDS.includes(path))
    throw configError('--set', `cannot give ${system} its own ${path}`, 'use --strategies, --rival or --peers');
  if (!path.startsWith(PARAMETERS)) return;
  const isTaken = programs.some((program) =>
    system === null
      ? applies(program, path)
      : program.name === system && (takesParameters(program) || hasParameter(program.command, path)),
  );
  if (isTaken) return;
  const hint = `put {${path.slice(PARAMETERS.length)}} in the command`;
  throw configError(path, system === null ? 'no system takes it' : `${system} does not take it`, hint);
}

function takesParameters({ strategy }: Program): boolean {
  return strategy !== OWN_STRATEGY && strategy !== DISTRIBUTED;
}

function hasParameter(command: readonly string[], path: string): boolean {
  return command.some((word) => word.includes(`{${path.slice(PARAMETERS.length)}}`));
}
