/** Checks what a user's method returns, so that a mistake is explained and never reaches another peer. */

import { areFinite } from '../sum/fixed-point.ts';
import { configError, isFailure, type MurmurError } from '../support/errors.ts';
import {
  METHOD_FIELDS,
  type MethodDefinitions,
  type MethodKind,
  type SparseUpdate,
  type TensorContext,
} from './definitions.ts';
import { isStorable } from './method-states.ts';

/** Finds places such as `scenario.ts:12` in the user's files. */
export interface SourceLines {
  ofError(error: unknown): string | null;
  ofFunction(called: unknown): string | null;
}

/** The largest float16, in which codebooks are stored. */
const MAX_CODEBOOK_VALUE = 65_504;

/** Its message completes the sentence "The function returned". */
class InvalidResult extends Error {}

type Check = (result: unknown, input: Float32Array, levels: number) => unknown;

const checks: Readonly<Record<string, Check>> = {
  createState(state) {
    if (isStorable(state)) return state;
    throw new InvalidResult('a function or an instance of a class, but checkpoints hold only arrays and plain data');
  },
  update: () => undefined,
  compress(result, residual) {
    if (result === null) return null;
    if (result instanceof Uint32Array) throw new InvalidResult('integers instead of values; write { indices }');
    const isSparse = typeof result === 'object' && 'indices' in result;
    return isSparse ? sortedEntries(result as SparseUpdate, residual) : finiteValues(result, residual.length);
  },
  outerOptimizer: (result, update) => finiteValues(result, update.length),
  score: (result, weights) => finiteValues(result, weights.length),
  codebook(result, _, levels) {
    const values = Float32Array.from(new Set(finiteValues(result))).sort();
    if (values.length < 1 || values.length > levels)
      throw new InvalidResult(`${values.length} distinct values instead of 1 to ${levels}`);
    if (values.some((value) => Math.abs(value) > MAX_CODEBOOK_VALUE))
      throw new InvalidResult('a value that does not fit in float16');
    return values;
  },
};

/** Wraps a method's functions. They return typed arrays with ascending indices, or throw CONFIG_INVALID. */
export function checkedMethod<Kind extends MethodKind>(
  kind: Kind,
  definition: MethodDefinitions[Kind],
  lines: SourceLines,
): MethodDefinitions[Kind] {
  const wrapped = Object.entries(checks).flatMap(([field, check]) => {
    const called = (definition as unknown as Record<string, (...args: unknown[]) => unknown>)[field];
    if (called === undefined) return [];
    const checked = (...args: unknown[]) => {
      try {
        const result = called.apply(definition, args);
        if (result instanceof Promise) throw new InvalidResult('a promise, but it has to be synchronous');
        return check(result, args[0] as Float32Array, args[1] as number);
      } catch (error) {
        const problem = error instanceof InvalidResult ? `returned ${error.message}` : `threw ${error}`;
        const place = lines.ofError(error) ?? lines.ofFunction(called);
        const { name } = args.at(-1) as TensorContext;
        throw configError(
          METHOD_FIELDS[kind],
          `for the tensor ${name}, ${field} of the ${kind} ${definition.name} ${problem}`,
          `correct the ${kind}${place === null ? '' : ` at ${place}`}`,
        );
      }
    };
    return [[field, checked]];
  });
  return { ...definition, ...Object.fromEntries(wrapped) };
}

/** Whether an error that a peer has after it has started is a mistake in one of the user's methods. */
export function isMethodFailure(error: unknown): error is MurmurError {
  if (!isFailure(error) || error.failure.code !== 'CONFIG_INVALID') return false;
  return Object.values<string>(METHOD_FIELDS).includes(error.failure.field);
}

function finiteValues(result: unknown, length?: number): Float32Array {
  const given = arrayOf(result);
  if (given.length !== (length ?? given.length)) throw new InvalidResult(`${given.length} values instead of ${length}`);
  const values = given instanceof Float32Array ? given : Float32Array.from(given);
  if (areFinite(values)) return values;
  const index = values.findIndex((value) => !Number.isFinite(value));
  throw new InvalidResult(`the value ${given[index]} at index ${index}`);
}

function arrayOf(result: unknown): ArrayLike<number> {
  if (Array.isArray(result) || ArrayBuffer.isView(result)) return result as ArrayLike<number>;
  const isObject = typeof result === 'object' && result !== null;
  throw new InvalidResult(
    `${isObject ? `an object with the keys [${Object.keys(result)}]` : result} instead of an array`,
  );
}

function sortedEntries(update: SparseUpdate, residual: Float32Array): SparseUpdate {
  const given = arrayOf(update.indices);
  const indices = Uint32Array.from(given);
  let isSorted = true;
  for (let i = 0; i < indices.length; i++) {
    if (indices[i] !== given[i] || indices[i]! >= residual.length)
      throw new InvalidResult(`the index ${given[i]}, which is not an integer from 0 to ${residual.length - 1}`);
    isSorted &&= i === 0 || indices[i - 1]! < indices[i]!;
  }
  const values = finiteValues(update.values ?? valuesAt(residual, indices), indices.length);
  if (isSorted) return { indices, values };
  const byIndex = new Float32Array(residual.length);
  for (let i = 0; i < indices.length; i++) byIndex[indices[i]!] = values[i]!;
  const repeated = indices.sort().find((index, i) => index === indices[i + 1]);
  if (repeated !== undefined) throw new InvalidResult(`the index ${repeated} twice`);
  return { indices, values: valuesAt(byIndex, indices) };
}

function valuesAt(entries: Float32Array, indices: Uint32Array): Float32Array {
  const values = new Float32Array(indices.length);
  for (let i = 0; i < indices.length; i++) values[i] = entries[indices[i]!]!;
  return values;
}
