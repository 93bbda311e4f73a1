import * as core from '@tensorflow/tfjs-core';
import * as fc from 'fast-check';
import { beforeAll, describe, it } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { orthogonalize } from '../../../../trainer/optimizers/muon.ts';
import { expectSame, normalTensor, startBoth } from '../oracle.ts';

const side = fc.integer({ min: 1, max: 24 });
const problem = fc.record({
  // The batch dimensions of the operands are absent, equal or broadcast.
  batch: fc.constantFrom(
    [[], []],
    [[1], [1]],
    [[3], [3]],
    [
      [2, 3],
      [2, 3],
    ],
    [[1], [3]],
    [[3], [1]],
  ),
  rows: side,
  inner: side,
  columns: side,
  transposeA: fc.boolean(),
  transposeB: fc.boolean(),
  seed: fc.nat(),
});
type Problem = typeof problem extends fc.Arbitrary<infer T> ? T : never;

function operands({ batch, rows, inner, columns, transposeA, transposeB, seed }: Problem) {
  const random = seededRandom(seed);
  return {
    a: normalTensor([...batch[0]!, ...(transposeA ? [inner, rows] : [rows, inner])], random),
    b: normalTensor([...batch[1]!, ...(transposeB ? [columns, inner] : [inner, columns])], random),
    bias: normalTensor([columns], random),
  };
}

describe('matrix products of the wasm backend', () => {
  beforeAll(startBoth);

  it('equal those of the cpu backend', async () => {
    await fc.assert(
      fc.property(problem, (given) =>
        expectSame(() => {
          const { a, b } = operands(given);
          return core.matMul(a, b, given.transposeA, given.transposeB);
        }),
      ),
      { numRuns: 150 },
    );
  });

  it('equal those of the cpu backend with fused bias and activation', async () => {
    const plain = problem.filter(({ batch }) => batch[0]!.length === 0);
    const activations = fc.constantFrom('linear', 'relu', 'relu6', 'elu', 'sigmoid', 'leakyrelu');
    await fc.assert(
      fc.property(plain, activations, fc.boolean(), (given, activation, biased) =>
        expectSame(() => {
          const { a, b, bias } = operands(given);
          const { transposeA, transposeB } = given;
          const options = {
            a: a as core.Tensor2D,
            b: b as core.Tensor2D,
            transposeA,
            transposeB,
            activation: activation as 'relu',
          };
          return core.fused.matMul(biased ? { ...options, bias } : options);
        }),
      ),
      { numRuns: 150 },
    );
  });

  it('give the same Muon direction for any matrix shape', async () => {
    const sides = fc.tuple(fc.integer({ min: 1, max: 70 }), fc.integer({ min: 1, max: 70 }));
    // Five Newton-Schulz steps amplify a rounding error about 500 times if the matrix is nearly singular.
    const tolerance = 1e-3;
    await fc.assert(
      fc.property(sides, fc.nat(), (shape, seed) =>
        expectSame(() => orthogonalize(core, normalTensor([...shape], seededRandom(seed)) as core.Tensor2D), tolerance),
      ),
      {
        numRuns: 60,
        examples: [
          [[7, 7], 534577023],
          [[131, 150], 1],
        ],
      },
    );
    expectSame(() => orthogonalize(core, core.zeros([3, 2])));
  });
});
