import * as core from '@tensorflow/tfjs-core';
import '@tensorflow/tfjs-layers';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { onBackend } from '../../../../trainer/compute/backends.ts';
import { activate, activationNames } from '../../../../trainer/models/layers/activation.ts';
import { type LayerName, layers } from '../../../../trainer/models/layers/layers.ts';
import { describeOn } from '../../../support/backends.ts';
import { expectSame, normalTensor } from '../oracle.ts';

/** It has more pixels than a block of a sum, and its channels end in a partial vector at every SIMD width. */
const image = [17, 16, 21];

const cases: readonly [LayerName, Record<string, unknown>, ...number[][]][] = [
  ['ReLU', { max_value: 0.7 }, [37]],
  ['LeakyReLU', { alpha: 0.2 }, [37]],
  ['Dropout', { rate: 0.3 }, [137]],
  ['BatchNormalization', {}, image],
  ['BatchNormalization', { scale: false, center: false }, [21]],
  ['GroupNormalization', { groups: 3 }, image],
  ['GroupNormalization', { groups: -1, scale: false }, [9, 21]],
  ['GroupNormalization', { groups: 1, center: false }, [21]],
  ['GlobalAveragePooling2D', {}, image],
  ['GlobalAveragePooling1D', {}, [5, 70]],
  ['GlobalMaxPooling2D', {}, [5, 4, 21]],
  ['MaxPooling2D', { pool_size: 3, strides: 2, padding: 'same' }, [5, 6, 21]],
  ['AveragePooling2D', { pool_size: 3, strides: 2 }, [5, 7, 21]],
  [
    'ZeroPadding2D',
    {
      padding: [
        [1, 2],
        [3, 0],
      ],
    },
    [4, 5, 7],
  ],
  ['Concatenate', {}, [3, 21], [3, 1], [3, 16]],
  ['Multiply', {}, [4, 5, 21], [1, 1, 21]],
];

/** Returns a layer's output and all its gradients as one vector. */
function forwardAndBackward(name: LayerName, settings: unknown, shapes: readonly number[][]): core.Tensor {
  const layer = layers.get(name)!;
  const { config, outputShape, variables: specs } = layer.specify(settings, shapes[0]!, ...shapes.slice(1));
  const random = seededRandom(1);
  // Rounding makes ties for a maximum.
  const inputs = shapes.map((shape) => core.div(core.floor(core.mul(normalTensor([3, ...shape], random), 4)), 4));
  const variables = specs.map(({ shape }) => core.mul(normalTensor([...shape], random), 0.3));
  const call = { core, config, variables, mode: 'train', seed: 2 ** 32 - 5, needsInputGradient: true } as const;
  const { value, grads } = core.valueAndGrads(() => layer.call(inputs, { ...call, measured: () => {} }))(
    [...inputs, ...variables.filter((_, index) => specs[index]!.role !== 'statistic')],
    normalTensor([3, ...outputShape], random),
  );
  // Scale each part, so that a large one does not hide the errors of a small one.
  return core.concat([value, ...grads].map((part) => core.reshape(core.div(part, core.max(core.abs(part))), [-1])));
}

const broadcast = fc
  .array(fc.tuple(fc.constantFrom(1, 2, 3, 19), fc.constantFrom('a', 'b', 'ab')), { maxLength: 4 })
  .filter((axes) => axes.filter(([length]) => length > 3).length < 3)
  .map((axes) => ['a', 'b'].map((operand) => axes.map(([length, of]) => (of.includes(operand) ? length : 1))));

describeOn(['wasm', 'native'], 'the kernels', (backend) => {
  it.each(cases)('of %s %j match the cpu backend, also in the gradients', (name, settings, ...shapes) => {
    expectSame(() => forwardAndBackward(name, settings, shapes), 2e-5, backend);
  });

  it('of causal attention match the cpu backend over several blocks of queries', async () => {
    const work = () => forwardAndBackward('MultiHeadAttention', { num_heads: 2, causal: true }, [[53, 12]]);
    // The cpu backend keeps its first causal mask, which would count as a leak.
    await onBackend('cpu', () => core.tidy(work).dispose());
    expectSame(work, 2e-5, backend);
  });

  it.each(activationNames.filter((name) => name !== 'linear'))(
    'of %s match the cpu backend for small and large inputs, and keep a NaN',
    async (name) => {
      const near = Array.from({ length: 301 }, (_, i) => (i - 150) / 17);
      const far = [1e-6, 1e-3, 15, 30, 80].flatMap((x) => [x, -x]);
      const slopes = core.grad((x) => activate(x, name, core));
      for (const values of [near, ...far.map((x) => [x])]) {
        expectSame(() => activate(core.tensor1d(values), name, core), 2e-6, backend);
        expectSame(() => slopes(core.tensor1d(values)), 2e-5, backend);
      }
      const outputOf = (x: number) => core.tidy(() => activate(core.tensor1d([x]), name, core).dataSync()[0]!);
      expect(await onBackend(backend, () => outputOf(Number.NaN))).toBeNaN();
      expect(await onBackend(backend, () => [1e4, -1e4].map(outputOf).every(Number.isFinite))).toBe(true);
    },
  );

  it.each(Object.entries({ add: core.add, sub: core.sub, mul: core.mul, div: core.div }))(
    'of %s broadcast as on the cpu backend',
    async (_, operation) => {
      await fc.assert(
        fc.property(broadcast, fc.nat(2), ([a, b], dropped) =>
          expectSame(
            () => {
              const random = seededRandom(1);
              return operation(normalTensor(a!, random), normalTensor(b!.slice(dropped), random));
            },
            1e-7,
            backend,
          ),
        ),
        { numRuns: 60 },
      );
    },
  );

  it.each([false, true])(
    'give a few rows the bits that they have among many, with transposeB=%s',
    async (isTransposed) => {
      await onBackend(backend, () =>
        core.tidy(() => {
          const random = seededRandom(1);
          const [inner, columns] = [267, 1043];
          const a = normalTensor([9, inner], random);
          const b = normalTensor(isTransposed ? [columns, inner] : [inner, columns], random);
          const given = {
            b,
            bias: normalTensor([columns], random),
            transposeB: isTransposed,
            activation: 'relu',
          } as const;
          const many = core.fused.matMul({ ...given, a }).dataSync();
          for (const rows of [1, 3, 4]) {
            const few = core.fused.matMul({ ...given, a: core.slice(a, 0, rows) }).dataSync();
            expect(few).toEqual(many.subarray(0, rows * columns));
          }
        }),
      );
    },
  );
});
