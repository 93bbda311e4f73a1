import { type BackendName, backendNames } from '../../src/config/backends.ts';
import { selectBackend, type Trial } from '../compute/backend-selection.ts';
import { chooseBackend } from '../compute/backends.ts';
import { computesInThreads } from '../compute/compute.ts';
import { isInstalled } from '../compute/installed-backends.ts';
import { requireDeviceMemory } from '../compute/memory-needs.ts';
import { probeBackend, tensorflowFolder } from '../machine/tensorflow-home.ts';
import type { ModelSpec } from '../models/model-spec.ts';

export interface BackendOptions {
  /** The default is the best available one. */
  readonly backend?: BackendName | undefined;
  /** Called for each installed backend that is skipped because it does not work. */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** Starts the backend on which a model will predict, and returns its name. Throws BACKEND_UNAVAILABLE. */
export async function startInferenceBackend(spec: ModelSpec, options: BackendOptions): Promise<BackendName> {
  return chooseBackend(options.backend ?? (await bestBackend(spec, options)), tensorflowFolder());
}

async function bestBackend(spec: ModelSpec, { onWarning }: BackendOptions): Promise<BackendName> {
  const { backend, fallbacks } = await selectBackend(backendNames, (name) => tryBackend(name, spec));
  for (const message of fallbacks) onWarning?.(message);
  return backend;
}

/** Our own backends only have to start. A trial step would allocate the dense weights and their gradient. */
async function tryBackend(backend: BackendName, spec: ModelSpec): Promise<Trial> {
  const folder = tensorflowFolder();
  if (!computesInThreads(backend)) {
    if (!isInstalled(backend, folder)) return { outcome: 'absent' };
    return probeBackend({ backend, topology: spec.topology, tensorflowFolder: folder });
  }
  try {
    await chooseBackend(backend, folder);
  } catch (error) {
    if (backend === 'native') return { outcome: 'absent' };
    throw error;
  }
  requireDeviceMemory(backend, spec);
  return { outcome: 'passed' };
}
