import {
  backend,
  copyRegisteredKernels,
  getKernel,
  registerBackend,
  removeBackend,
  setBackend,
  step,
  tensor,
  unregisterKernel,
} from '@tensorflow/tfjs-core';
import '@tensorflow/tfjs-backend-cpu';
import { expect, test } from 'vitest';
import { NATIVE_ENGINE } from '../../../../trainer/compute/tensorflow/native-builds.ts';
import { installTensorFlowKernels } from '../../../../trainer/compute/tensorflow/tensorflow-kernels.ts';

test('uses the fast Step kernel for gradients and the stock kernel otherwise', async () => {
  await setBackend('cpu');
  const cpu = backend();
  registerBackend(NATIVE_ENGINE, () => cpu);
  copyRegisteredKernels('cpu', NATIVE_ENGINE);
  const stock = getKernel('Step', NATIVE_ENGINE);
  installTensorFlowKernels();
  expect(getKernel('Step', NATIVE_ENGINE)).not.toBe(stock);
  await setBackend(NATIVE_ENGINE);
  const x = tensor([-1, 0, 2]);
  expect([...step(x).dataSync()]).toEqual([0, 0, 1]);
  expect([...step(x, 0.5).dataSync()]).toEqual([0.5, 0.5, 1]);
  await setBackend('cpu');
  removeBackend(NATIVE_ENGINE);
  unregisterKernel('Step', NATIVE_ENGINE);
});

test('leaves a backend without kernels unchanged', () => {
  installTensorFlowKernels();
  expect(getKernel('Step', NATIVE_ENGINE)).toBeUndefined();
});
