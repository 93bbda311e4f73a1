import type { BackendName } from '../../src/config/backends.ts';
import { locateBuild } from './tensorflow/native-builds.ts';
import { locateWebGpu } from './webgpu/adapter.ts';

/** Whether the native library of a TensorFlow or WebGPU backend is installed. The GPU build can also serve as `tensorflow`. */
export function isInstalled(backend: BackendName, folder: string | null): boolean {
  if (backend === 'webgpu') return locateWebGpu(folder) !== null;
  if (locateBuild('tensorflow-gpu', folder).length > 0) return true;
  return backend === 'tensorflow' && locateBuild('tensorflow', folder).length > 0;
}
