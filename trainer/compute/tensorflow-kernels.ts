import { cast, getKernel, greater, registerKernel, Step, type Tensor, unregisterKernel } from '@tensorflow/tfjs-core';
import { NATIVE_ENGINE } from './native-builds.ts';

/**
 * Registers a faster `Step` kernel, which the ReLU gradient uses, for native TensorFlow. The stock kernel spends eight
 * operations (a seventh of a small CNN's time) on propagating NaN, which the loss reveals anyway.
 */
export function installTensorFlowKernels(): void {
  const stock = getKernel(Step, NATIVE_ENGINE);
  if (!stock) return;
  unregisterKernel(Step, NATIVE_ENGINE);
  registerKernel({
    ...stock,
    kernelFunc: (args) => {
      if (args.attrs?.['alpha'] !== 0) return stock.kernelFunc(args);
      return cast(greater(args.inputs['x'] as Tensor, 0), 'float32');
    },
  });
}
