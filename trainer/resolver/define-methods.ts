/** The functions with which a script defines a strategy, a pruner or a quantizer of its own. */

import * as z from 'zod';
import { strategies } from '../../peer/strategies/registry.ts';
import { quantizers } from '../../src/compression/quantizers/quantizers.ts';
import { check, isSection } from '../../src/config/check.ts';
import { exchangeSchema } from '../../src/config/swarm-config.ts';
import type { DefinedMethod } from '../../src/methods/defined-methods.ts';
import {
  definedMethod,
  definedMethods,
  methodOfDefinition,
  plainName,
  registerMethod,
} from '../../src/methods/defined-methods.ts';
import {
  METHOD_FIELDS,
  type MethodKind,
  type PrunerDefinition,
  type QuantizerDefinition,
  type StrategyDefinition,
} from '../../src/methods/definitions.ts';
import { requireKnownParameters, requireParameterRanges } from '../../src/methods/parameters.ts';
import { configError } from '../../src/support/errors.ts';
import { pruners } from '../compression/pruners/pruners.ts';
import type { Manifest } from '../manifest.ts';

/** Enough for a definition that is made in a few nested calls. */
const STACK_FRAMES = 50;

const callable = z.custom((value) => typeof value === 'function').meta({ description: 'a function' });
const range = z.strictObject({
  default: z.number(),
  min: z.number().optional(),
  max: z.number().optional(),
  isInteger: z.boolean().optional(),
  tune: z
    .tuple([z.number(), z.number()])
    .refine(([low, high]) => low < high)
    .optional()
    .meta({ description: 'two numbers, the smaller one first' }),
});
const common = {
  name: z
    .string()
    .regex(/^[a-z0-9][a-z0-9-]{0,47}$/)
    .meta({ description: 'a name of at most 48 lowercase letters, digits and dashes' }),
  parameters: z.record(z.string().min(1).max(64), z.union([z.number(), range])).optional(),
};

const kinds = {
  strategy: {
    definer: 'defineStrategy',
    builtIn: [...strategies.keys(), 'one-machine'],
    schema: z.strictObject({
      ...common,
      localSteps: exchangeSchema.shape.localSteps.optional(),
      partitions: exchangeSchema.shape.partitions.optional(),
      synchronous: z.boolean().optional(),
      errorFeedback: z
        .union([z.boolean(), z.number().min(0).max(1)], 'expected true, false or a number from 0 to 1')
        .optional(),
      createState: callable.optional(),
      compress: callable.optional(),
      outerOptimizer: callable.optional(),
    }),
  },
  pruner: {
    definer: 'definePruner',
    builtIn: [...pruners.keys()],
    schema: z.strictObject({
      ...common,
      scope: z.enum(['global', 'tensor']).optional(),
      createState: callable.optional(),
      update: callable.optional(),
      score: callable,
    }),
  },
  quantizer: {
    definer: 'defineQuantizer',
    builtIn: [...quantizers.keys()],
    schema: z.strictObject({ ...common, codebook: callable }),
  },
};

/** Defines a strategy for `exchange.strategy` and `murmur compare --strategies`. Throws CONFIG_INVALID. */
export function defineStrategy<Parameter extends string = never, State = undefined>(
  definition: StrategyDefinition<Parameter, State>,
): StrategyDefinition {
  if (definition?.outerOptimizer !== undefined && definition.synchronous === false)
    throw configError('synchronous', 'an outer optimizer needs the updates of all peers', 'remove this field');
  return define('strategy', definition, definingModule(defineStrategy));
}

/** Defines a pruning score for `compression.pruner`. Throws CONFIG_INVALID. */
export function definePruner<Parameter extends string = never, State = undefined>(
  definition: PrunerDefinition<Parameter, State>,
): PrunerDefinition {
  return define('pruner', definition, definingModule(definePruner));
}

/** Defines a quantizer for `compression.quantizer`. Throws CONFIG_INVALID. */
export function defineQuantizer<Parameter extends string = never>(
  definition: QuantizerDefinition<Parameter>,
): QuantizerDefinition {
  return define('quantizer', definition, definingModule(defineQuantizer));
}

function define<Definition>(kind: MethodKind, definition: object, module: string): Definition {
  const { definer, builtIn, schema } = kinds[kind];
  const { name } = check(schema, definition, { name: definer, hint: (field) => `correct ${field} in ${definer}` });
  if (builtIn.includes(name)) throw configError('name', `${name} is a built-in ${kind}`, `rename it to my-${name}`);
  if (definedMethod(kind, name)?.module === module)
    throw configError('name', `the ${kind} ${name} is defined twice`, 'give each one its own name');
  registerMethod({ kind, definition: definition as never, module });
  return definition as Definition;
}

/** Returns the module whose top level has called `definer`, directly or through other functions. */
function definingModule(definer: (definition: never) => unknown): string {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const trace: { stack?: NodeJS.CallSite[] } = {};
  try {
    Object.assign(Error, { prepareStackTrace: (_: Error, sites: unknown) => sites, stackTraceLimit: STACK_FRAMES });
    Error.captureStackTrace(trace, definer);
    const files = trace.stack!.map((site) => (site.isAsync() ? 'node:' : site.getFileName())).filter(Boolean);
    const end = files.findIndex((file) => file!.startsWith('node:'));
    const callers = files.slice(0, end < 0 ? undefined : end);
    return callers.findLast((file) => !/[\\/]node_modules[\\/]/.test(file!)) ?? callers.at(-1)!;
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

/** Replaces the methods in a scenario with their names. Throws CONFIG_INVALID. */
export function withMethodNames<T>(definition: T): T {
  let named = definition;
  for (const [kind, path] of Object.entries(METHOD_FIELDS) as [MethodKind, string][]) {
    const [section, field] = path.split('.') as [string, string];
    const settings = isSection(named) ? named[section] : undefined;
    if (!isSection(settings) || settings[field] === undefined) continue;
    const nameOf = (given: unknown) => (isSection(given) ? selected(kind, given) : given);
    const value = settings[field];
    named = { ...named, [section]: { ...settings, [field]: Array.isArray(value) ? value.map(nameOf) : nameOf(value) } };
  }
  return named;
}

function selected(kind: MethodKind, definition: object): string {
  const method = methodOfDefinition(definition);
  if (method?.kind !== kind)
    throw configError(METHOD_FIELDS[kind], `expected a name or a ${kind}`, `create it with ${kinds[kind].definer}`);
  // Another script of this process may have used the name since.
  registerMethod(method);
  return method.definition.name;
}

/** Throws CONFIG_INVALID if no pruner or quantizer has one of `compression.parameters`, or if a value is out of range. */
export function requireCompressionParameters(compression: Manifest['compression']): void {
  const methods = [...definedMethods('pruner'), ...definedMethods('quantizer')];
  requireKnownParameters('compression', compression, 'pruner or quantizer', methods);
  for (const { definition } of compressorsOf(compression))
    requireParameterRanges('compression', compression, definition.parameters);
}

/** Returns the user's pruners and quantizers that a scenario or a manifest names. */
export function compressorsOf(compression: Manifest['compression']): DefinedMethod[] {
  return (['pruner', 'quantizer'] as const).flatMap((kind) =>
    [compression[kind] ?? []].flat().flatMap((name) => definedMethod(kind, plainName(name)) ?? []),
  );
}
