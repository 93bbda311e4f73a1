import { strategyNamed } from '../../peer/strategies/registry.ts';
import { assignedGpu } from '../../runner/local/nvidia-gpus.ts';
import type { BackendName } from '../../src/config/backends.ts';
import { trainableLayout } from '../../src/config/variable-layout.ts';
import { configError } from '../../src/support/errors.ts';
import { formatBytes, formatCount } from '../../src/support/format.ts';
import { hostMemory } from '../../src/system/host-memory.ts';
import type { Manifest } from '../manifest.ts';
import { elementCount } from '../models/layers/layer.ts';
import { type ModelSpec, modelSpecOf } from '../models/model-spec.ts';
import { isGpu } from './compute.ts';

/** Refuses a model that cannot fit, before anything of its size is allocated. */

/** A peer's peak bytes per parameter on its host, with the copies for evaluations and checkpoints. */
const HOST_BYTES = 72;
/** The weights, the gradient and two moments. */
const DEVICE_BYTES = 16;
/** The share of a host's memory that one peer's activations may take, since several peers may run there. */
const HOST_SHARE = 1 / 4;
/** The rest of a GPU's memory is left to the driver and to fragmentation. */
const GPU_SHARE = 0.8;
/** WebGPU does not report the size of a GPU's memory. */
const ASSUMED_GPU_BYTES = 2 ** 32;
/** The backward pass of attention has up to four matrices of scores. */
const SCORE_BYTES = 16;
/** Some of TensorFlow's GPU kernels index with 32 bits, and do not check that. */
const MAX_TENSOR_ENTRIES = 2 ** 31 - 1;
/** A pinned plan or a baseline may send the whole model in one frame. */
const MAX_PINNED_PARAMETERS = 2 ** 25;

interface Memory {
  readonly available: number;
  readonly place: string;
  readonly hint: string;
}

/** What a model takes of the memory in which a backend computes. */
interface Needs {
  /** Null if its size is unknown. */
  readonly memory: Memory | null;
  readonly parameterBytes: number;
  readonly sampleBytes: number;
  /** The share of the memory beside the parameters that activations may take. */
  readonly share: number;
}

/** Returns the most memory that one peer's copies of the model take on its host. */
export function hostBytesOf({ model }: Manifest): number {
  return HOST_BYTES * trainableLayout(modelSpecOf(model.topology).layout).size;
}

/** Throws CONFIG_INVALID if this many peers cannot train the model on this machine. */
export function requireHostMemory({ model, exchange }: Manifest, peers: number, available = hostMemory()): void {
  const { size } = trainableLayout(modelSpecOf(model.topology).layout);
  // The copies of a small model are not what limits a swarm, and simulated peers share most of them.
  if (size <= MAX_PINNED_PARAMETERS) return;
  if (!strategyNamed(exchange.strategy).isPlanned) {
    const problem = `pinned plans and baselines take at most ${formatCount(MAX_PINNED_PARAMETERS)} parameters`;
    throw configError('exchange', problem, 'use the default exchange');
  }
  const hint = peers > 1 ? 'run fewer peers on each machine, or use a smaller model' : 'use a smaller model';
  requireRoom(`${formatCount(size)} parameters`, size * peers * HOST_BYTES, { available, place: 'this machine', hint });
}

/** Throws CONFIG_INVALID if a backend cannot hold the model with the activations of one sample. */
export function requireDeviceMemory(backend: BackendName, model: ModelSpec): void {
  const { memory, parameterBytes, sampleBytes } = needsOn(backend, model);
  const what = `${formatCount(model.layout.size)} parameters and the activations of one sample`;
  if (memory !== null) requireRoom(what, parameterBytes + sampleBytes, memory);
}

/** Returns how many samples fit into one forward and backward pass. It does not depend on what is free at the moment. */
export function maxMicroBatchSize(backend: BackendName, model: ModelSpec): number {
  const { memory, parameterBytes, sampleBytes, share } = needsOn(backend, model);
  const room = share * ((memory?.available ?? ASSUMED_GPU_BYTES) - parameterBytes);
  return Math.max(1, Math.floor(Math.min(room / sampleBytes, MAX_TENSOR_ENTRIES / largestTensorOf(backend, model))));
}

/** Returns the entries that one sample has in the largest tensor of a forward pass. */
export function largestTensorOf(backend: BackendName, { nodes, attentionScores }: ModelSpec): number {
  // These backends compute the scores of one head at a time.
  const scores = backend === 'native' || backend === 'wasm' ? 1 : attentionScores;
  return nodes.reduce((most, { outputShape }) => Math.max(most, elementCount(outputShape)), Math.max(1, scores));
}

function needsOn(backend: BackendName, { layout, activationBytes, attentionScores }: ModelSpec): Needs {
  if (backend === 'native' || backend === 'wasm') {
    const hint = 'run murmur setup tensorflow, and use that backend';
    const memory = { available: 2 ** 31, place: `the ${backend} backend`, hint };
    // The heap holds the gradient of each weight and activation too. Attention takes one head of one sample at a time.
    return { memory, parameterBytes: 8 * layout.size, sampleBytes: 2 * activationBytes, share: 1 };
  }
  const trainable = trainableLayout(layout).size;
  const parameterBytes = DEVICE_BYTES * trainable + Float32Array.BYTES_PER_ELEMENT * (layout.size - trainable);
  const sampleBytes = (backend === 'cpu' ? 2 : 1) * activationBytes + SCORE_BYTES * attentionScores;
  const hint = 'use a smaller model';
  if (!isGpu(backend)) {
    const memory = { available: hostMemory(), place: 'this machine', hint };
    return { memory, parameterBytes: parameterBytes + HOST_BYTES * trainable, sampleBytes, share: HOST_SHARE };
  }
  const gpu = backend === 'tensorflow-gpu' ? assignedGpu() : null;
  const fewer = 'run fewer peers on each GPU, or use a smaller model';
  const memory = gpu && { available: gpu.memoryBytes, place: gpu.name, hint: fewer };
  return { memory, parameterBytes, sampleBytes, share: GPU_SHARE };
}

function requireRoom(what: string, bytes: number, { available, place, hint }: Memory): void {
  if (!(bytes > available)) return;
  const problem = `${what} need at least ${formatBytes(bytes)} of memory, but ${place} has ${formatBytes(available)}`;
  throw configError('model', problem, hint);
}
