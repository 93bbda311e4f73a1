import {
  backend_util,
  DepthwiseConv2dNative,
  DepthwiseConv2dNativeBackpropFilter,
  DepthwiseConv2dNativeBackpropInput,
  engine,
  getBackend,
  type NamedAttrMap,
  pad,
  reshape,
  slice,
  stridedSlice,
  type Tensor,
} from '@tensorflow/tfjs-core';
import * as fc from 'fast-check';
import { it } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import { describeOn } from '../../../support/backends.ts';
import { expectSame, normalTensor } from '../oracle.ts';

type Shape = [number, number, number, number];
const upTo = (max: number) => fc.integer({ min: 1, max });
const pair = (max: number) => fc.tuple(upTo(max), upTo(max));
const problem = fc
  .record({
    inputShape: fc.tuple(upTo(3), upTo(11), upTo(11), upTo(19)),
    size: pair(5),
    multiplier: upTo(3),
    // TensorFlow.js allows strides or dilations, but not both.
    steps: fc.oneof(
      fc.record({ strides: pair(3), dilations: fc.constant<[number, number]>([1, 1]) }),
      fc.record({ strides: fc.constant<[number, number]>([1, 1]), dilations: pair(3) }),
    ),
    pad: fc.oneof(fc.constantFrom('valid' as const, 'same' as const), fc.nat(3)),
    seed: fc.nat(),
  })
  .map(({ inputShape, size, multiplier, steps: { strides, dilations }, pad, seed }) => {
    const filterShape: Shape = [...size, inputShape[3], multiplier];
    const { outShape } = backend_util.computeConv2DInfo(
      inputShape,
      filterShape,
      strides,
      dilations,
      pad,
      undefined,
      true,
    );
    return { outShape, seed, attrs: { inputShape, filterShape, strides, dilations, pad } };
  })
  .filter(({ outShape }) => outShape.every((side) => side > 0));
type Problem = typeof problem extends fc.Arbitrary<infer T> ? T : never;

/**
 * The gradients of the `cpu` backend ignore dilations, so it gets a filter with zeros between the entries instead.
 */
function run(kernel: string, { outShape, seed, attrs }: Problem): Tensor {
  const random = seededRandom(seed);
  const [x, filter, dy] = [attrs.inputShape, attrs.filterShape, outShape].map((shape) =>
    normalTensor(shape, random),
  ) as [Tensor, Tensor, Tensor];
  if (getBackend() !== 'cpu') return engine().runKernel(kernel, { x, filter, dy }, attrs as NamedAttrMap);
  const [height, width, ...channels] = attrs.filterShape;
  const [down, across] = attrs.dilations;
  const spaced = pad(reshape(filter, [height, 1, width, 1, -1]), [
    [0, 0],
    [0, down - 1],
    [0, 0],
    [0, across - 1],
    [0, 0],
  ]);
  const filterShape = [(height - 1) * down + 1, (width - 1) * across + 1, ...channels];
  const inputs = {
    x,
    dy,
    filter: slice(reshape(spaced, [height * down, width * across, ...channels]), 0, filterShape),
  };
  const result = engine().runKernel<Tensor>(kernel, inputs, { ...attrs, filterShape, dilations: 1 });
  return kernel === DepthwiseConv2dNativeBackpropFilter
    ? stridedSlice(result, [0, 0, 0, 0], filterShape, [down, across, 1, 1])
    : result;
}

describeOn(['wasm', 'native'], 'a depthwise convolution', (backend) => {
  it.each([DepthwiseConv2dNative, DepthwiseConv2dNativeBackpropInput, DepthwiseConv2dNativeBackpropFilter])(
    '%s equals that of the cpu backend',
    async (kernel) => {
      await fc.assert(
        fc.property(problem, (given) => expectSame(() => run(kernel, given), 2e-5, backend)),
        { numRuns: 100 },
      );
    },
  );
});
