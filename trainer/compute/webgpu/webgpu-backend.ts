import { createRequire } from 'node:module';
import { env, findBackendFactory, registerBackend, registerKernel, removeBackend } from '@tensorflow/tfjs-core';
import { openGpu, WEBGPU } from './adapter.ts';
import { type GuardedBackend, guardDevice } from './device-guard.ts';
import { dropoutMaskKernel } from './dropout-mask.ts';

let isRegistered = false;

/**
 * Loads the WebGPU backend from npm or from the user's `folder`. A software adapter is accepted only if the backend is
 * forced.
 *
 * @throws BACKEND_UNAVAILABLE
 */
export async function loadWebGpu(folder: string | null, isForced: boolean): Promise<void> {
  const { gpu, kernels } = await openGpu(folder, isForced);
  if (isRegistered) return;
  const { navigator = {} } = globalThis as { navigator?: object };
  Object.defineProperty(navigator, 'gpu', { value: gpu, configurable: true });
  Object.defineProperty(globalThis, 'navigator', { value: navigator, configurable: true });
  createRequire(import.meta.url)(kernels);
  registerKernel(dropoutMaskKernel);
  // By default, TensorFlow.js would run operations on small tensors on the CPU.
  env().set('WEBGPU_CPU_FORWARD', false);
  const create = findBackendFactory(WEBGPU);
  removeBackend(WEBGPU);
  registerBackend(WEBGPU, async () => {
    const backend = await create();
    guardDevice(backend as unknown as GuardedBackend);
    return backend;
  });
  isRegistered = true;
}
