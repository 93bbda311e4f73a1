import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { MurmurError } from '../../support/errors.ts';
import { located } from '../located.ts';

/** What TensorFlow.js calls it. */
export const WEBGPU = 'webgpu';

/** Dawn, the implementation of Chromium, for Node.js; and TensorFlow.js' kernels for it. */
const DAWN = 'webgpu';
const KERNELS = '@tensorflow/tfjs-backend-webgpu';
export const webGpuPackages = { [DAWN]: '0.6.2', [KERNELS]: '4.22.0' } as const;
/** Below the user's folder of backends, with a `node_modules` of its own. */
export const WEBGPU_FOLDER = 'webgpu';

/** What is used of `GPU`, which Node's own types do not know. */
interface Gpu {
  requestAdapter(): Promise<{ readonly info: { readonly isFallbackAdapter?: boolean } } | null>;
}

/** As long as anybody may ask it for a device. */
let gpu: Gpu | null = null;

/** WebGPU is installed, but this machine has no GPU for it. */
export class NoAdapter extends MurmurError {
  constructor(problem: string, hint: string) {
    super({ code: 'BACKEND_UNAVAILABLE', backend: WEBGPU, problem, hint });
  }
}

/** Returns the entry files of both packages, installed by npm or in the user's `folder`, or null if one is missing. */
export function locateWebGpu(folder: string | null): { dawn: string; kernels: string } | null {
  const places = [import.meta.url, ...(folder === null ? [] : [join(folder, WEBGPU_FOLDER, 'package.json')])];
  const locate = (name: string) => places.map((place) => located(name, place)).find(Boolean);
  const dawn = locate(DAWN);
  const kernels = locate(KERNELS);
  return dawn && kernels ? { dawn, kernels } : null;
}

/**
 * Loads Dawn and checks that it has an adapter, without loading TensorFlow.js. A software adapter counts only if the backend is forced.
 *
 * @returns the `GPU` object, and the entry file of TensorFlow.js' kernels
 * @throws BACKEND_UNAVAILABLE
 */
export async function openGpu(folder: string | null, isForced: boolean): Promise<{ gpu: Gpu; kernels: string }> {
  const files = locateWebGpu(folder);
  if (files === null) {
    const hint = 'run: murmur setup webgpu';
    throw new MurmurError({ code: 'BACKEND_UNAVAILABLE', backend: WEBGPU, problem: 'it is not installed', hint });
  }
  const { create, globals } = await import(pathToFileURL(files.dawn).href);
  Object.assign(globalThis, globals);
  gpu ??= create([]) as Gpu;
  const adapter = await gpu.requestAdapter();
  if (adapter === null) {
    throw new NoAdapter('there is no GPU that Vulkan, Metal or Direct3D can use', 'install its driver');
  }
  if (adapter.info.isFallbackAdapter === true && !isForced) {
    throw new NoAdapter('there is no GPU, only a driver that imitates one', 'use --backend native');
  }
  return { gpu, kernels: files.kernels };
}
