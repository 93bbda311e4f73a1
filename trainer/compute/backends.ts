import { enableProdMode, getBackend, setBackend } from '@tensorflow/tfjs-core';
import { type BackendName, backendNames } from '../../src/config/backends.ts';
import { backendUnavailable, isFailure, MurmurError } from '../../src/support/errors.ts';
import { loadKernels, useKernels } from './kernel-set.ts';
import { NATIVE_ENGINE } from './tensorflow/native-builds.ts';
import { loadNativeTensorFlow } from './tensorflow/native-tensorflow.ts';
import { WASM } from './wasm/wasm-backend.ts';
import { loadWebGpu } from './webgpu/webgpu-backend.ts';

/** Matches TensorFlow's errors, and captures the tensor's shape if one is named. */
export const OUT_OF_MEMORY =
  /OOM when allocating tensor with shape ?(\[[\d,]*\])|failed to allocate memory|Dst tensor is not initialized|Out of memory while trying to allocate/;

/** Lazy loaders for each backend. `folder` is where `murmur setup` installs optional packages. */
const loaders: Record<BackendName, (folder: string | null, isForced: boolean) => Promise<void>> = {
  'tensorflow-gpu': async (folder) => loadNativeTensorFlow('tensorflow-gpu', folder),
  webgpu: loadWebGpu,
  tensorflow: async (folder) => loadNativeTensorFlow('tensorflow', folder),
  native: loadWasm,
  wasm: loadWasm,
  cpu: async () => {
    await import('@tensorflow/tfjs-backend-cpu');
  },
};

/** Both backends run on the TensorFlow.js `wasm` engine, with different kernel sets. */
const kernelSets = { native: 'native', wasm: 'portable' } as const;

let wasmLoaded = false;

async function loadWasm(): Promise<void> {
  if (wasmLoaded) return;
  await import('@tensorflow/tfjs-backend-wasm');
  (await import('./wasm/wasm-kernels.ts')).installWasmKernels();
  wasmLoaded = true;
}

const started = new Set<BackendName>();
/** The backend startup in progress. TensorFlow.js has no current backend meanwhile, so all other work must wait. */
let starting: Promise<void> | null = null;

/**
 * Starts the forced backend, or else the best available one, and returns its name. Each backend starts only once per
 * process. Throws BACKEND_UNAVAILABLE.
 *
 * @param tensorflowFolder Where `murmur setup` installs native backends. If null, only Node's module paths are used.
 */
export async function chooseBackend(
  forced: BackendName | null,
  tensorflowFolder: string | null = null,
): Promise<BackendName> {
  if (forced !== null && !backendNames.includes(forced)) throw unavailable(forced, 'unknown backend');
  let problem = '';
  for (const name of forced === null ? backendNames : [forced]) {
    try {
      await startOnce(name, () => loaders[name](tensorflowFolder, forced !== null));
      if (name === 'webgpu') {
        // Muon needs a backend whose results it can read synchronously.
        await startOnce('wasm', loadWasm);
        // Starting `wasm` has made it the current backend.
        await onBackend(name, () => {});
      }
      return name;
    } catch (error) {
      if (forced !== null && isFailure(error)) throw error;
      problem = error instanceof Error ? error.message : String(error);
    }
  }
  throw unavailable(forced ?? backendNames.join(', '), problem);
}

/**
 * Runs `work` on a backend that has already started. Only its synchronous part is guaranteed to run there, because the
 * current backend may change at any `await`.
 */
export async function onBackend<T>(name: BackendName, work: () => T | Promise<T>): Promise<T> {
  while (starting) await starting.catch(() => {});
  // `setBackend` takes effect synchronously for a backend that has already started.
  if (getBackend() !== engineName(name)) void setBackend(engineName(name));
  useKernels(runsOnWasm(name) ? kernelSets[name] : 'portable');
  try {
    return work();
  } catch (error) {
    const allocation = OUT_OF_MEMORY.exec(String(error));
    if (allocation === null) throw error;
    const problem = `the device is out of memory for a tensor ${allocation[1] ?? ''}`.trim();
    throw new MurmurError({
      code: 'DEVICE_FAILED',
      backend: name,
      problem,
      hint: 'run fewer peers on each device, or use a smaller model',
    });
  }
}

/** Returns the name under which TensorFlow.js registers a backend. */
function engineName(name: BackendName): string {
  if (runsOnWasm(name)) return WASM;
  return name === 'tensorflow-gpu' ? NATIVE_ENGINE : name;
}

function runsOnWasm(name: BackendName): name is keyof typeof kernelSets {
  return Object.hasOwn(kernelSets, name);
}

async function startOnce(name: BackendName, load: () => Promise<void>): Promise<void> {
  while (starting) await starting.catch(() => {});
  if (started.has(name)) return;
  starting = startBackend(name, load).finally(() => {
    starting = null;
  });
  await starting;
}

async function startBackend(name: BackendName, load: () => Promise<void>): Promise<void> {
  // Production mode silences the console banners of TensorFlow.js and has no other relevant effect.
  enableProdMode();
  const handlers = crashHandlers();
  try {
    await load();
    if (!(await setBackend(engineName(name)))) throw new Error('failed to initialize');
    if (runsOnWasm(name)) loadKernels(kernelSets[name]);
    started.add(name);
  } finally {
    removeCrashHandlersSince(handlers);
  }
}

type Handler = (...args: unknown[]) => void;

function crashHandlers(): Set<Handler> {
  return new Set([...process.listeners('uncaughtException'), ...process.listeners('unhandledRejection')] as Handler[]);
}

/**
 * Removes the handlers that the `wasm` loader installs. They rethrow every uncaught error from a 500 kB line of
 * minified code, which Node would then print.
 */
function removeCrashHandlersSince(before: ReadonlySet<Handler>): void {
  for (const handler of crashHandlers()) {
    if (before.has(handler)) continue;
    process.removeListener('uncaughtException', handler);
    process.removeListener('unhandledRejection', handler);
  }
}

function unavailable(backend: string, problem: string): MurmurError {
  const hint = `omit the backend to select the best available one, or use one of ${backendNames.join(', ')}`;
  return backendUnavailable(backend, problem, hint);
}
