import { createRequire } from 'node:module';
import util from 'node:util';
import { findBackend } from '@tensorflow/tfjs-core';
import { backendUnavailable, MurmurError } from '../../../src/support/errors.ts';
import { locateBuild, NATIVE_ENGINE, type NativeBackend, nativeBuilds } from './native-builds.ts';
import { installTensorFlowKernels } from './tensorflow-kernels.ts';

/** The build that this process has loaded. Two copies of the library cannot coexist in one process. */
let loaded: NativeBackend | null = null;
/** The entry file of that build. */
let loadedFile = '';

/**
 * Loads native TensorFlow from the user's `folder` or else from npm, and registers it as `NATIVE_ENGINE`. The GPU build also
 * serves as the `tensorflow` backend if it is the only one installed and finds no GPU.
 *
 * @throws BACKEND_UNAVAILABLE
 */
export function loadNativeTensorFlow(name: NativeBackend, folder: string | null): void {
  loaded ??= loadBuild(name, folder);
  const onGpu = (findBackend(NATIVE_ENGINE) as { isUsingGpuDevice?: boolean } | null)?.isUsingGpuDevice === true;
  if (onGpu === (name === 'tensorflow-gpu')) return;
  if (onGpu) {
    const hint = `use --backend tensorflow-gpu, or run: ${nativeBuilds[name].setup}`;
    throw backendUnavailable(name, 'the GPU build of TensorFlow is loaded and is using the GPU', hint);
  }
  if (loaded === name) throw new NoGpu(locateBuild(name, null).includes(loadedFile) ? loadedFile : null);
  throw backendUnavailable(
    name,
    `this process has already loaded ${loaded}`,
    'use only one TensorFlow backend per process',
  );
}

/** Thrown if the GPU build loads but finds no GPU. */
export class NoGpu extends MurmurError {
  /** @param npmCopy The entry file of the loaded build, unless `murmur setup` has installed it. */
  constructor(npmCopy: string | null) {
    const problem = `TensorFlow found no usable GPU${npmCopy === null ? '' : `; it was loaded from ${npmCopy}`}`;
    const hint =
      npmCopy === null
        ? 'check that nvidia-smi lists a GPU with a recent driver, or use --backend tensorflow'
        : `the build from npm needs CUDA 11; run: ${nativeBuilds['tensorflow-gpu'].setup}`;
    super({ code: 'BACKEND_UNAVAILABLE', backend: 'tensorflow-gpu', problem, hint });
  }
}

function loadBuild(name: NativeBackend, folder: string | null): NativeBackend {
  // The tfjs-node packages call these functions, which Node has deprecated or removed.
  Object.assign(util, {
    isArray: Array.isArray,
    isNullOrUndefined: (value: unknown) => value === null || value === undefined,
  });
  const problem = requireBuild(name, folder);
  if (problem === null) return name;
  if (name === 'tensorflow' && requireBuild('tensorflow-gpu', folder) === null) return 'tensorflow-gpu';
  throw backendUnavailable(name, problem, `run: ${nativeBuilds[name].setup}`);
}

/** Loads a build. Returns null on success, or else a description of the problem. */
function requireBuild(name: NativeBackend, folder: string | null): string | null {
  const { packageName } = nativeBuilds[name];
  let problem = 'it is not installed';
  for (const path of locateBuild(name, folder)) {
    try {
      createRequire(import.meta.url)(path);
      installTensorFlowKernels();
      loadedFile = path;
      return null;
    } catch (error) {
      const [cause] = String(error instanceof Error ? error.message : error).split('\n');
      problem = `${packageName} failed to load: ${cause}`;
    }
  }
  return problem;
}
