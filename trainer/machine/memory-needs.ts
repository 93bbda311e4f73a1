import { isPlanned } from '../../peer/learner/strategy.ts';
import { hostMemory } from '../../peer/machine/host-memory.ts';
import { strategyOf } from '../../peer/strategies.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { formatBytes, formatCount } from '../../src/support/format.ts';
import { trainableLayout } from '../../src/variable-layout.ts';
import type { BackendName } from '../compute/compute.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { nvidiaGpus } from './nvidia-gpus.ts';

/** Refuses a model that cannot fit, before anything of its size is allocated. Activations come on top of these figures. */

/** A peer's peak bytes per parameter on its host, with the copies for evaluations and checkpoints. */
const HOST_BYTES = 72;
/** The weights, the gradient and two moments. */
const DEVICE_BYTES = 16;
/** WebAssembly's heap has to hold the weights and the gradient. */
const WASM = { heapBytes: 2 ** 31, bytes: 8 };
/** A pinned plan or a baseline may send the whole model in one frame. */
const MAX_PINNED_PARAMETERS = 2 ** 25;

/** Throws CONFIG_INVALID if this many peers cannot train the model on this machine. */
export function requireHostMemory({ model, exchange }: Manifest, peers: number, available = hostMemory()): void {
  const { size } = trainableLayout(modelSpecOf(model.topology).layout);
  // The copies of a small model are not what limits a swarm, and simulated peers share most of them.
  if (size <= MAX_PINNED_PARAMETERS) return;
  if (!isPlanned(strategyOf(exchange), exchange)) {
    const problem = `pinned plans and baselines take at most ${formatCount(MAX_PINNED_PARAMETERS)} parameters`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'exchange', problem, hint: 'use the default exchange' });
  }
  const hint = peers > 1 ? 'run fewer peers on each machine, or use a smaller model' : 'use a smaller model';
  requireRoom(size, peers * HOST_BYTES, { available, place: 'this machine', hint });
}

/** Throws CONFIG_INVALID if a backend cannot hold the model. */
export function requireDeviceMemory(backend: BackendName, parameters: number): void {
  if (backend === 'native' || backend === 'wasm') {
    const setup = 'run murmur setup tensorflow, and use that backend';
    requireRoom(parameters, WASM.bytes, { available: WASM.heapBytes, place: `the ${backend} backend`, hint: setup });
  }
  const hint = 'use a smaller model';
  if (backend === 'tensorflow')
    requireRoom(parameters, HOST_BYTES + DEVICE_BYTES, { available: hostMemory(), place: 'this machine', hint });
  const [gpu] = backend === 'tensorflow-gpu' ? nvidiaGpus().sort((a, b) => b.memoryBytes - a.memoryBytes) : [];
  if (gpu) requireRoom(parameters, DEVICE_BYTES, { available: gpu.memoryBytes, place: gpu.name, hint });
}

function requireRoom(
  parameters: number,
  bytes: number,
  { available, place, hint }: { available: number; place: string; hint: string },
): void {
  if (!(parameters * bytes > available)) return;
  const need = `${formatCount(parameters)} parameters need at least ${formatBytes(parameters * bytes)} of memory`;
  throw new MurmurError({
    code: 'CONFIG_INVALID',
    field: 'model',
    problem: `${need}, but ${place} has ${formatBytes(available)}`,
    hint,
  });
}
