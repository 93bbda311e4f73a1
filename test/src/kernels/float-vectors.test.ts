import * as fc from 'fast-check';
import { beforeAll, describe, expect, test } from 'vitest';
import type { BackendName } from '../../../src/config/backends.ts';
import * as vectors from '../../../src/kernels/float-vectors.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { chooseBackend, onBackend } from '../../../trainer/compute/backends.ts';
import * as steps from '../../../trainer/optimizers/steps.ts';
import { presentBackends } from '../../support/backends.ts';

/** Each case gets its own vectors to modify, and a function that draws another random vector. */
const work: Readonly<Record<string, (into: Float32Array, next: () => Float32Array) => unknown>> = {
  squares: (into) => vectors.squares(into, null),
  momentumStep(into, next) {
    steps.momentumStep(into, { velocity: next(), gradient: next() }, { momentum: 0.9, rate: 0.1 }, null);
  },
  adamStep(into, next) {
    const square = next().map(Math.abs);
    const given = { mean: next(), square, gradient: next(), weights: next() };
    const numbers = { clip: 0.5, beta1: 0.9, beta2: 0.99, rate: 0.01, root: 1.2, epsilon: 1e-8, decay: 0.1 };
    steps.adamStep(into, given, numbers, null);
    return [given.mean, given.square];
  },
  meanAhead(into, next) {
    const mean = next();
    steps.meanAhead(into, { mean, gradient: next() }, { clip: 0.5, beta1: 0.9 }, null);
    return [mean];
  },
  directedStep(into, next) {
    steps.directedStep(into, { direction: next(), weights: next() }, { length: 0.2, decay: 0.1 }, null);
  },
};

describe.skipIf(!presentBackends.includes('native'))(
  'native vector operations (needs a C++ compiler)',
  { tags: 'native' },
  () => {
    beforeAll(async () => {
      for (const name of ['wasm', 'native'] as const) await chooseBackend(name);
    });

    const on = (backend: BackendName, name: string, size: number, seed: number) =>
      onBackend(backend, () => {
        const random = seededRandom(seed);
        const next = () => Float32Array.from({ length: size }, () => random.normal());
        const into = next();
        const result = work[name]!(into, next) ?? [];
        return [into, ...[result].flat()].flatMap((each) =>
          typeof each === 'number' ? [each] : [...(each as Float32Array)],
        );
      });

    test.each(Object.keys(work))('%s matches JavaScript', async (name) => {
      await fc.assert(
        fc.property(fc.integer({ min: 1, max: 3000 }), fc.nat(), async (size, seed) => {
          const ours = await on('native', name, size, seed);
          const expected = await on('wasm', name, size, seed);
          expect(ours.length).toBe(expected.length);
          const apart = expected.findIndex(
            (value, i) => !(Math.abs(ours[i]! - value) <= 1e-5 * Math.max(1, Math.abs(value))),
          );
          expect([apart, ours[apart], expected[apart]]).toEqual([-1, undefined, undefined]);
        }),
        { numRuns: 30 },
      );
    });
  },
);
