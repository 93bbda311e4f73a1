import { type BackendName, backendNames } from '../../src/config/backends.ts';
import { selectBackend, type Trial } from '../compute/backend-selection.ts';
import { chooseBackend } from '../compute/backends.ts';
import { computesInThreads } from '../compute/compute.ts';
import { locateBuild } from '../compute/tensorflow/native-builds.ts';
import { locateWebGpu } from '../compute/webgpu/adapter.ts';
import type { Container } from '../formats/mur/container.ts';
import { requireDeviceMemory } from '../machine/memory-needs.ts';
import { probeBackend, tensorflowFolder } from '../machine/tensorflow-home.ts';
import { type ModelSpec, modelSpecOf } from '../models/model-spec.ts';
import { computePredictor } from './compute-predictor.ts';
import type { Predictor } from './predictor.ts';
import { ResidentPredictor } from './resident-predictor.ts';

export interface BackendOptions {
  /** The default is the best available one. */
  readonly backend?: BackendName | undefined;
  /** Called for each installed backend that is skipped because it does not work. */
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** Prepares a model's weights for inference. Throws BACKEND_UNAVAILABLE. */
export async function openPredictor(container: Container, options: BackendOptions): Promise<Predictor> {
  const spec = modelSpecOf(container.model.topology);
  const backend = await chooseBackend(options.backend ?? (await bestBackend(spec, options)), tensorflowFolder());
  if (backend === 'native' || backend === 'wasm') return ResidentPredictor.open(backend, spec, container.tensors);
  return computePredictor(backend, container);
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

function isInstalled(backend: BackendName, folder: string): boolean {
  if (backend === 'webgpu') return locateWebGpu(folder) !== null;
  const builds = backend === 'tensorflow' ? (['tensorflow-gpu', backend] as const) : (['tensorflow-gpu'] as const);
  return builds.some((build) => locateBuild(build, folder).length > 0);
}
