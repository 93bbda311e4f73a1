import { isPlanned } from '../../peer/learner/strategy.ts';
import { hostMemory } from '../../peer/machine/host-memory.ts';
import { strategyOf } from '../../peer/strategies.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { formatBytes, formatCount } from '../../src/support/format.ts';
import { trainableLayout } from '../../src/variable-layout.ts';
import { type BackendName, isGpu } from '../compute/compute.ts';
import type { Manifest } from '../manifest.ts';
import { type ModelSpec, modelSpecOf } from '../models/model-spec.ts';
import { nvidiaGpus } from './nvidia-gpus.ts';

/** Refuses a model that cannot fit, before anything of its size is allocated. */

/** A peer's peak bytes per parameter on its host, with the copies for evaluations and checkpoints. */
const HOST_BYTES = 72;
/** The weights, the gradient and two moments. */
const DEVICE_BYTES = 16;
/** The share of a host's memory that one peer's activations may take, since several peers may run there. */
const HOST_SHARE = 1 / 4;
/** WebGPU does not report a GPU's memory. A fifth of any GPU is left to the driver and to fragmentation. */
const UNKNOWN_GPU = { available: 2 ** 32, parameterBytes: DEVICE_BYTES, activationCopies: 1, share: 0.8 };
/** A pinned plan or a baseline may send the whole model in one frame. */
const MAX_PINNED_PARAMETERS = 2 ** 25;

type ModelSize = Pick<ModelSpec, 'activationBytes'> & { readonly layout: { readonly size: number } };

interface Memory {
  readonly available: number;
  readonly place: string;
  readonly hint: string;
}

/** The memory in which a backend computes. */
interface Device extends Memory {
  readonly parameterBytes: number;
  readonly activationCopies: number;
  /** The share of the memory beside the parameters that activations may take. */
  readonly share: number;
}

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
  requireRoom(`${formatCount(size)} parameters`, size * peers * HOST_BYTES, { available, place: 'this machine', hint });
}

/** Throws CONFIG_INVALID if a backend cannot hold the model with the activations of one sample. */
export function requireDeviceMemory(backend: BackendName, model: ModelSize): void {
  const device = deviceOf(backend);
  if (device === null) return;
  const { size } = model.layout;
  const bytes = size * device.parameterBytes + model.activationBytes * device.activationCopies;
  requireRoom(`${formatCount(size)} parameters and the activations of one sample`, bytes, device);
}

/** Returns how many samples fit into one forward and backward pass. It does not depend on what is free at the moment. */
export function maxMicroBatchSize(backend: BackendName, { layout, activationBytes }: ModelSize): number {
  const { available, parameterBytes, activationCopies, share } = deviceOf(backend) ?? UNKNOWN_GPU;
  const room = share * (available - layout.size * parameterBytes);
  return Math.max(1, Math.floor(room / (activationCopies * activationBytes)));
}

/** Returns null if the size of the memory is unknown. */
function deviceOf(backend: BackendName): Device | null {
  if (backend === 'native' || backend === 'wasm') {
    const hint = 'run murmur setup tensorflow, and use that backend';
    // The heap holds the weights and the gradient, and a recorded step keeps the gradient of each activation.
    return {
      available: 2 ** 31,
      parameterBytes: 8,
      activationCopies: 2,
      share: 1,
      place: `the ${backend} backend`,
      hint,
    };
  }
  const hint = 'use a smaller model';
  if (!isGpu(backend)) {
    const needs = { parameterBytes: HOST_BYTES + DEVICE_BYTES, activationCopies: backend === 'cpu' ? 2 : 1 };
    return { ...needs, available: hostMemory(), share: HOST_SHARE, place: 'this machine', hint };
  }
  const [gpu] = backend === 'tensorflow-gpu' ? nvidiaGpus().sort((a, b) => b.memoryBytes - a.memoryBytes) : [];
  return gpu?.memoryBytes ? { ...UNKNOWN_GPU, available: gpu.memoryBytes, place: gpu.name, hint } : null;
}

function requireRoom(what: string, bytes: number, { available, place, hint }: Memory): void {
  if (!(bytes > available)) return;
  const problem = `${what} need at least ${formatBytes(bytes)} of memory, but ${place} has ${formatBytes(available)}`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'model', problem, hint });
}
