import { describe, type TestOptions } from 'vitest';
import { type BackendName, backendNames } from '../../src/config/backends.ts';
import { isFailure } from '../../src/support/errors.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { isGpu } from '../../trainer/compute/compute.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';

// The tests compare backends to the precision of float32.
process.env['NVIDIA_TF32_OVERRIDE'] = '0';
setTensorFlowEnvironment();

/** What a peer takes by itself. Asked first: a driver that imitates a GPU serves once somebody has insisted on it. */
export const bestBackend: BackendName = await chooseBackend(null, tensorflowFolder());

/** Whether a backend runs on a software driver, where a step of a small model takes up to a second. */
export const isEmulated = (backend: BackendName): boolean => backend === 'webgpu' && !isGpu(bestBackend);

/** The backends that this process can use, started, best first: the native ones where somebody has set them up. */
export const presentBackends: readonly BackendName[] = await startAll();

/** A process can load only one build of TensorFlow. */
export const tensorflow: BackendName = presentBackends.includes('tensorflow-gpu') ? 'tensorflow-gpu' : 'tensorflow';

export const testedBackends: readonly BackendName[] = ['webgpu', 'native', tensorflow, 'wasm', 'cpu'];

/** Puts a test into the suite that installs its backend. If that is missing, the test is reported as skipped. */
export function needing(backend: BackendName): TestOptions {
  if (backend === 'wasm' || backend === 'cpu') return {};
  return { tags: backend === 'webgpu' ? 'webgpu' : 'native', skip: !presentBackends.includes(backend) };
}

export function describeOn(
  backends: readonly BackendName[],
  title: string,
  tests: (backend: BackendName) => void,
): void {
  for (const backend of backends) describe(`${title} on ${backend}`, needing(backend), () => tests(backend));
}

async function startAll(): Promise<BackendName[]> {
  const present: BackendName[] = [];
  for (const name of backendNames) {
    try {
      present.push(await chooseBackend(name, tensorflowFolder()));
    } catch (error) {
      if (!isFailure(error, 'BACKEND_UNAVAILABLE')) throw error;
    }
  }
  return present;
}
