/** What needs no runtime. test/interop/onnx runs the exported files. */
import { expect, test } from 'vitest';
import { uniformQuantizer } from '../../../../src/compression/quantizers/fixed-point.ts';
import { linearKMeans } from '../../../../src/compression/quantizers/k-means.ts';
import { toHalfCodebook } from '../../../../src/compression/quantizers/quantizer.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import type { Preparation } from '../../../../trainer/data/preparation.ts';
import { encodeOnnx } from '../../../../trainer/formats/onnx/encode-onnx.ts';
import { Graph } from '../../../../trainer/formats/onnx/graph.ts';
import { conversions } from '../../../../trainer/formats/onnx/layers/conversions.ts';
import { uniformGridOf } from '../../../../trainer/formats/onnx/uniform-grid.ts';
import { layers } from '../../../../trainer/models/layers/layers.ts';
import { randomModel } from '../../../interop/onnx/models.ts';
import { chain, layer } from '../../../support/layer-examples.ts';

test('every registered layer has a conversion', () => {
  expect(Object.keys(conversions).sort()).toEqual([...layers.keys()].sort());
});

test.for([5, 16, 17, 100, 255])(
  '%i uniform levels are a grid after rounding, and those of k-means are not',
  (count) => {
    const random = seededRandom(count);
    const weights = Float32Array.from({ length: 2000 }, () => 0.03 * random.normal());
    const levels = [...toHalfCodebook(uniformQuantizer.codebook(weights, count))];
    const { scale, integers } = uniformGridOf(levels)!;
    expect(integers).toEqual(levels.map((_, at) => at - (levels.length - 1) / 2));
    expect(scale * integers.at(-1)!).toBeCloseTo(levels.at(-1)!, 3);
    expect(uniformGridOf([...toHalfCodebook(linearKMeans.codebook(weights, count))])).toBeNull();
  },
);

test.for<[Preparation['input'], string]>([
  [{ kind: 'numbers', shape: [5], mean: [0], deviation: [1] }, '5 inputs, but its model has 4'],
  [{ kind: 'numbers', shape: [4], mean: [0, 0], deviation: [1] }, '2 channels or columns, but its model has 4'],
  [{ kind: 'text', tokens: { kind: 'bytes' } }, '256 tokens, but its model has 2'],
])('preprocessing that does not fit the model is refused (%#)', ([input, problem]) => {
  const usage = { task: 'classification', preparation: { input, outputs: null } } as const;
  expect(() => encodeOnnx(randomModel(chain([4], layer('Dense', { units: 2 })), usage))).toThrow(problem);
});

test('tensors that would make a file larger than 2 GiB are refused', () => {
  const graph = new Graph([]);
  const eighth = new Float32Array(2 ** 26);
  for (let count = 0; count < 7; count++) graph.initializer('weights', 'FLOAT', eighth);
  expect(() => graph.initializer('weights', 'FLOAT', eighth)).toThrow(/does not fit into the 2 GiB .* murmur shrink/);
});
