import type { KernelFunc, NamedAttrMap, TensorInfo } from '@tensorflow/tfjs-core';
import type { MaskSettings } from '../../models/layers/dropout.ts';
import type { FusedActivation } from '../../models/layers/fused.ts';
import { elementCount } from '../../models/layers/layer.ts';
import { type KernelName, kernels } from '../kernel-set.ts';
import { addressOf, type FusedKernels, type WasmBackend } from './wasm-backend.ts';

/** In the order of `Activation` in kernels/activations.cc. */
const FUNCTIONS: readonly ('gated' | FusedActivation)[] = [
  'gated',
  'clipped',
  'leaky',
  'selu',
  'sigmoid',
  'tanh',
  'softplus',
  'mish',
  'gelu',
];

export const gate = elementwise('activate', 'activateGradient', (attrs) => {
  const { linear, cubic } = attrs as { linear: number; cubic: number };
  return [FUNCTIONS.indexOf('gated'), linear, cubic];
});

export const activation = elementwise('activate', 'activateGradient', (attrs) => {
  const { name, parameter } = attrs as { name: FusedActivation; parameter: number };
  return [FUNCTIONS.indexOf(name), parameter, 0];
});

export const rectification = elementwise('rectified', 'rectifiedGradient', () => []);

export const dropoutMask: KernelFunc = ({ attrs, backend: given }) => {
  const { size, seed, threshold, scale } = attrs as MaskSettings;
  const backend = given as WasmBackend;
  const mask = backend.makeOutput([size], 'float32');
  kernels().dropoutMask(addressOf(mask, backend), size, seed >>> 0, threshold, scale);
  return mask;
};

/** @param settingsOf Returns the last arguments of both kernels. */
function elementwise(
  forward: KernelName,
  gradient: KernelName,
  settingsOf: (attrs: NamedAttrMap | undefined) => number[],
): FusedKernels {
  const running =
    (kernel: KernelName): KernelFunc =>
    ({ inputs, attrs, backend: given }) => {
      const backend = given as WasmBackend;
      const { x, dy } = inputs as { x: TensorInfo; dy?: TensorInfo };
      const result = backend.makeOutput(x.shape, 'float32');
      const tensors = (dy ? [x, dy, result] : [x, result]).map((each) => addressOf(each, backend));
      kernels()[kernel](...tensors, elementCount(x.shape), ...settingsOf(attrs));
      return result;
    };
  return { forward: running(forward), gradient: running(gradient) };
}
