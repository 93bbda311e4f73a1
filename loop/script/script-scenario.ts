import { existsSync } from 'node:fs';
import { dirname, parse, resolve } from 'node:path';
import * as z from 'zod';
import { MAX_RUN_NAME_LENGTH } from '../../protocols/tensors/messages.ts';
import { scriptIndexIn } from '../../runner/local/script-index.ts';
import { check } from '../../src/config/check.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { assign, parseAssignment } from '../../src/config/overrides.ts';
import { scriptSimulationSchema } from '../../src/config/simulation.ts';
import { MAX_PEERS, MIN_BUDGET_BYTES_PER_SECOND } from '../../src/config/swarm-config.ts';
import { configError } from '../../src/support/errors.ts';
import { knownGreaterIsBetter } from '../../src/support/score-names.ts';
import { DISTRIBUTED, isStrategyFile, OWN_STRATEGY, RIVALS } from './strategies.ts';

const STRATEGY_NAMES = [OWN_STRATEGY, ...Object.keys(RIVALS), DISTRIBUTED];

const word = z.string().regex(/^[^\0]*$/);

/** A scenario whose peers are copies of a user's training script. */
export const scriptScenarioSchema = z.strictObject({
  name: z
    .string()
    .min(1)
    .max(MAX_RUN_NAME_LENGTH)
    .optional()
    .meta({ doc: "The run's name. Defaults to that of the script." }),
  describe: z.string().max(200).optional().meta({ doc: 'One line about the scenario.' }),
  command: z.array(word).min(1).meta({
    doc: 'The program and its arguments. No shell is used.',
    description: "a program and its arguments, such as ['python', 'train.py']",
  }),
  peers: z.int().min(1).max(MAX_PEERS).default(4).meta({ doc: 'Number of copies.' }),
  strategy: z
    .string()
    .refine(
      (name) => STRATEGY_NAMES.includes(name) || isStrategyFile(name),
      `expected ${STRATEGY_NAMES.join(', ')} or the path of a Python file, with its .py`,
    )
    .default(OWN_STRATEGY)
    .meta({
      doc: `How the copies exchange: ${STRATEGY_NAMES.map((name) => `\`${name}\``).join(', ')}, or a Python file with your own method.`,
    }),
  parameters: z
    .record(z.string().regex(/^[A-Za-z_]\w*$/), z.union([z.number(), z.boolean(), word]))
    .default({})
    .meta({
      doc: 'Each replaces its `{name}` in the command. Those that the command does not name go to the strategy.',
    }),
  seed: z
    .int()
    .min(0)
    .max(2 ** 32 - 1)
    .optional()
    .meta({
      doc: 'Seeds the simulation, and reaches the script as `MURMUR_SEED`. A simulation defaults to 1.',
    }),
  budget: z
    .number()
    .min(MIN_BUDGET_BYTES_PER_SECOND)
    .nullable()
    .default(null)
    .meta({ doc: 'Bytes per second that each peer may send.' }),
  target: z
    .strictObject({
      metric: z
        .string()
        .min(1)
        .meta({ doc: 'A name that the script passes to `swarm.log`, or returns to `swarm.evaluate`.' }),
      value: z.number().meta({ doc: 'The value that most peers have to reach. It does not end the run.' }),
      better: z
        .enum(['lower', 'higher'])
        .optional()
        .meta({ doc: '`lower` or `higher`. Required unless the metric has a standard name.' }),
    })
    .optional(),
  mode: z
    .enum(['real', 'simulated'])
    .optional()
    .meta({ doc: '`real` or `simulated`. Defaults to `simulated` if there is a `simulation` or another `strategy`.' }),
  simulation: scriptSimulationSchema.prefault({}),
});

/** A scenario that runs your own training script, which calls `murmuration.join` or `joinSwarm`. */
export type ScriptScenarioDefinition = z.input<typeof scriptScenarioSchema>;

/** A script's scenario with its defaults. */
export type ScriptScenario = Omit<z.output<typeof scriptScenarioSchema>, 'target' | 'mode'> & {
  readonly target: LoggedTarget | null;
  readonly mode: 'real' | 'simulated';
};

export function hasCommand(definition: unknown): definition is ScriptScenarioDefinition {
  return typeof definition === 'object' && definition !== null && 'command' in definition;
}

/** Validates a definition and fills in its defaults. Throws CONFIG_INVALID. */
export function resolveScriptScenario(definition: ScriptScenarioDefinition): ScriptScenario {
  const { target, mode, ...scenario } = check(scriptScenarioSchema, definition, {
    name: 'a scenario with a command',
    hint: (field) => `correct ${field}`,
  });
  const isRival = scenario.strategy !== OWN_STRATEGY;
  if (isRival && mode === 'real')
    throw configError('strategy', `${scenario.strategy} runs only in the simulator`, 'use --mode simulated');
  return {
    ...scenario,
    target: target === undefined ? null : { ...target, better: target.better ?? directionOf(target.metric) },
    mode: mode ?? (definition.simulation === undefined && !isRival ? 'real' : 'simulated'),
  };
}

/** Finds a script next to its scenario's file, unless the working folder has it. */
export function besideScenario(definition: ScriptScenarioDefinition, file: string): ScriptScenarioDefinition {
  // The scenario is validated later, with all its overrides.
  const { data: command = [] } = scriptScenarioSchema.shape.command.safeParse(definition.command);
  const index = scriptIndexIn(command);
  if (index < 0 || existsSync(command[index]!)) return definition;
  const beside = resolve(dirname(file), command[index]!);
  return existsSync(beside) ? { ...definition, command: command.with(index, beside) } : definition;
}

/** Returns the scenario's name, or else that of its script or program. */
export function runNameOf({ name, command }: ScriptScenario): string {
  return name ?? parse(command[Math.max(0, scriptIndexIn(command))]!).name;
}

function directionOf(metric: string): LoggedTarget['better'] {
  const isGreaterBetter = knownGreaterIsBetter(metric);
  if (isGreaterBetter !== null) return isGreaterBetter ? 'higher' : 'lower';
  const problem = `is needed, because ${JSON.stringify(metric)} is not the name of a standard metric`;
  throw configError('target.better', problem, 'set it to lower or higher');
}

/** Applies assignments such as `simulation.step.ms=100` to a scenario with a command. */
export function applyScriptOverrides(
  definition: ScriptScenarioDefinition,
  texts: readonly string[],
): ScriptScenarioDefinition {
  const overrides = texts.map((text) => parseAssignment(scriptScenarioSchema, text));
  return overrides.reduce((changed, { path, value }) => assign(changed, path, value), definition);
}
