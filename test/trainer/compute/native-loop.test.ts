/** @module-tag native */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import '../../../trainer/learner/trainer.ts';
import { compiledLoops, nativeLoop, portableLoops } from '../../../trainer/compute/native-loop.ts';
import { presentBackends } from '../../support/backends.ts';

/** The size is not a multiple of any SIMD width. */
const ROWS = 3;
const COLUMNS = 37;
const SIZE = ROWS * COLUMNS;
const length = (entries: number) => ({ minLength: entries, maxLength: entries });

const weights = fc.int32Array(length(SIZE)).map((values) => Float32Array.from(values, (value) => value / 2 ** 31));
const halves = fc.int8Array(length(SIZE)).map((values) => Float32Array.from(values, (value) => value / 2));
/** Includes infinities, NaN and denormal numbers. */
const floats = fc.oneof(weights, halves, fc.float32Array(length(SIZE)));
const columns = weights.map((values) => Float64Array.from(values.subarray(0, COLUMNS), (value) => value / 3));
const number = fc.constantFrom(1, 2 ** -24, -(2 ** -24), 0.1, 3e-5);
const placesFrom = (offset: number) => fc.uint32Array({ min: offset, max: offset + SIZE - 1, ...length(SIZE) });
const codebook = fc
  .uniqueArray(fc.integer({ min: -60, max: 60 }), { minLength: 1, maxLength: 40, size: 'max' })
  .map((values) => Float32Array.from(values).sort());

const argumentsOf: Readonly<Record<string, fc.Arbitrary<unknown>[]>> = {
  addSigns: [floats, floats, number],
  addColumnSquares: [columns, floats],
  addScaledColumns: [floats, floats, columns],
  followSquares: [floats, floats, number],
  addProducts: [columns, floats, fc.constant(ROWS)],
  copyAt: [floats, floats, placesFrom(0)],
  writeNearest: [floats, floats, codebook, placesFrom(500), fc.constant(500)],
};

/** Returns a loop's result and the final values of its arguments. */
function outcome(loop: unknown, given: unknown[]): unknown[] {
  const copies = structuredClone(given);
  const result = (loop as (...given: unknown[]) => unknown)(...copies);
  return [result, ...copies.map((each) => (typeof each === 'number' ? each : [...(each as Float32Array)]))];
}

describe.skipIf(!presentBackends.includes('native'))('native loops (skipped if not compiled)', () => {
  test('every loop has a native version and a test case', () => {
    const names = Object.keys(argumentsOf).sort();
    expect([...portableLoops.keys()].sort()).toEqual(names);
    expect(Object.keys(compiledLoops()).sort()).toEqual(names);
  });

  test.each(Object.entries(argumentsOf))('%s matches JavaScript bit for bit', (name, arbitraries) => {
    fc.assert(
      fc.property(fc.tuple(...arbitraries), (given) => {
        expect(outcome(compiledLoops()[name], given)).toEqual(outcome(portableLoops.get(name), given));
      }),
    );
  });

  test('stay within array bounds and reject arrays of the wrong type', () => {
    const { addSigns, copyAt } = compiledLoops() as Record<string, (...given: unknown[]) => void>;
    const sums = new Float32Array(4);
    addSigns!(sums.subarray(0, 2), Float32Array.of(1, 1, 1, 1), 1);
    addSigns!(sums, Float32Array.of(1, 1, 1, 1).subarray(0, 1), 2);
    expect([...sums]).toEqual([3, 1, 0, 0]);
    const copies = new Float32Array(3);
    copyAt!(copies.subarray(0, 2), Float32Array.of(1, 2, 3), Uint32Array.of(1, 2));
    expect([...copies]).toEqual([0, 2, 0]);
    expect(() => addSigns!(sums, new Uint8Array(4), 1)).toThrow(TypeError);
    expect(() => addSigns!(sums)).toThrow(TypeError);
  });
});

test('a loop without a native version runs in JavaScript', () => {
  expect(nativeLoop('twice', (value: number) => 2 * value)(4)).toBe(8);
});
