import type { Value } from '../graph.ts';
import { activate } from './activation.ts';
import type { Conversion, ConversionCall } from './conversion.ts';
import { effectiveKernel } from './reparameterized-weights.ts';
import { overhangs, padsOf, windowAttributes } from './windows.ts';

/** Turns Keras' [height, width, channels, filters] into ONNX's [filters, channels, height, width]. */
const KERNEL_ORDER = [3, 2, 0, 1];

export const convolution: Conversion = {
  channels: 'first',
  convert([x], call) {
    const { graph, config, weights, inputShape, outputShape } = call;
    const size = config['kernel_size'] as number[];
    const kernel = graph.transpose(effectiveKernel(call, [...size, inputShape[2]!, outputShape[2]!]), KERNEL_ORDER);
    return activate(graph.op('Conv', [x, kernel, weights['bias']], windowAttributes(size, call)), call);
  },
};

export const depthwiseConvolution: Conversion = {
  channels: 'first',
  convert: ([x], call) => activate(depthwise(x!, call.weights['bias'], call), call),
};

export const separableConvolution: Conversion = {
  channels: 'first',
  convert([x], call) {
    const { graph, weights } = call;
    const pointwise = graph.transpose(weights['pointwise_kernel']!, KERNEL_ORDER);
    return activate(graph.op('Conv', [depthwise(x!, undefined, call), pointwise, weights['bias']]), call);
  },
};

export const transposedConvolution: Conversion = {
  channels: 'first',
  convert([x], call) {
    const { graph, config, weights, inputShape, outputShape } = call;
    const [size, strides] = [config['kernel_size'], config['strides']] as [number[], number[]];
    // The windows slide over the output. If they end before its edge, the rest gets only the bias.
    const beyond = overhangs(size, strides, outputShape, inputShape);
    const output_padding = beyond.map((overhang) => Math.max(0, -overhang));
    const attributes = { kernel_shape: size, strides, pads: padsOf(beyond), output_padding };
    const kernel = graph.transpose(weights['kernel']!, KERNEL_ORDER);
    return activate(graph.op('ConvTranspose', [x, kernel, weights['bias']], attributes), call);
  },
};

/** A convolution with one group per channel. */
function depthwise(x: Value, bias: Value | undefined, call: ConversionCall): Value {
  const { graph, config, weights, inputShape } = call;
  const size = config['kernel_size'] as number[];
  const kernel = graph.transpose(graph.reshape(weights['depthwise_kernel']!, [...size, 1, -1]), KERNEL_ORDER);
  return graph.op('Conv', [x, kernel, bias], { ...windowAttributes(size, call), group: inputShape[2]! });
}
