import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { backendUnavailable, MurmurError } from '../../../src/support/errors.ts';
import { locatePackage } from '../tensorflow/native-builds.ts';

/** The backend's name in TensorFlow.js. */
export const WEBGPU = 'webgpu';

/** The npm package of Dawn, Chromium's WebGPU implementation. */
const DAWN = 'webgpu';
const KERNELS = '@tensorflow/tfjs-backend-webgpu';
export const webGpuPackages = { [DAWN]: '0.6.2', [KERNELS]: '4.22.0' } as const;
/** Subfolder of the user's backend directory. It has its own `node_modules`. */
export const WEBGPU_FOLDER = 'webgpu';

/** The part of the WebGPU `GPU` interface that is used here. Node's type declarations lack it. */
interface Gpu {
  requestAdapter(): Promise<{
    readonly info: { readonly device: string; readonly isFallbackAdapter?: boolean };
  } | null>;
}

/** Kept for the life of the process, so that it is not garbage-collected while its devices are in use. */
let gpu: Gpu | null = null;

/** Thrown if WebGPU is installed but finds no GPU. */
export class NoAdapter extends MurmurError {
  constructor(problem: string, hint: string) {
    super({ code: 'BACKEND_UNAVAILABLE', backend: WEBGPU, problem, hint });
  }
}

/** Returns the entry files of both packages, from the user's `folder` or else from npm. Null if either is missing. */
export function locateWebGpu(folder: string | null): { dawn: string; kernels: string } | null {
  const own = folder && join(folder, WEBGPU_FOLDER);
  const [dawn] = locatePackage(DAWN, own);
  const [kernels] = locatePackage(KERNELS, own);
  return dawn && kernels ? { dawn, kernels } : null;
}

/**
 * Loads Dawn and checks that it has an adapter, without loading TensorFlow.js. A software adapter is accepted only if
 * the backend is forced.
 *
 * @returns The `GPU` object and the entry file of the TensorFlow.js WebGPU backend.
 * @throws BACKEND_UNAVAILABLE
 */
export async function openGpu(folder: string | null, isForced: boolean): Promise<{ gpu: Gpu; kernels: string }> {
  const files = locateWebGpu(folder);
  if (files === null) {
    const hint = 'run: murmur setup webgpu';
    throw backendUnavailable(WEBGPU, 'it is not installed', hint);
  }
  const { create, globals } = await import(pathToFileURL(files.dawn).href);
  Object.assign(globalThis, globals);
  gpu ??= create([]) as Gpu;
  const adapter = await gpu.requestAdapter();
  if (adapter === null) {
    throw new NoAdapter('no GPU was found through Vulkan, Metal or Direct3D', "install the GPU's driver");
  }
  if (adapter.info.isFallbackAdapter === true && !isForced) {
    throw new NoAdapter('only a software adapter was found, not a GPU', 'use --backend native');
  }
  return { gpu, kernels: files.kernels };
}
