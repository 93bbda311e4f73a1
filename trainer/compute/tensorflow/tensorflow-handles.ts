import { type TensorInfo, util } from '@tensorflow/tfjs-core';
import type { Handle, NodeBackend, StoredTensor } from './tensorflow-binding.ts';

/** Scalars such as a learning rate change with every step, so only the latest stay on the device. */
const MAX_CONSTANTS = 1024;
/** A shape or a list of axes has at most this many integers. */
const MAX_RANK = 6;

/**
 * Takes over how tfjs-node passes tensors to TensorFlow and frees them, to make fewer calls:
 *
 * - Scalars, shapes and axes are uploaded once, and uniform tensors are filled on the device. TensorFlow.js creates them
 *   anew in many operations and gradients, and every upload waits for all queued kernels.
 * - A reshaped tensor is a view, which TensorFlow learns of only if an operator reads it. Most are just reshaped again.
 */
export class TensorHandles {
  readonly #backend: NodeBackend;
  readonly #upload: NodeBackend['getInputTensorIds'];
  /** The least recently used comes first. */
  readonly #constants = new Map<string | number, number>();
  readonly #views = new Map<StoredTensor, Handle[]>();

  constructor(backend: NodeBackend) {
    const dispose = backend.disposeData.bind(backend);
    this.#backend = backend;
    this.#upload = backend.getInputTensorIds.bind(backend);
    backend.getInputTensorIds = (tensors) =>
      tensors.map((tensor) => (tensor.dataId ? this.idOf(tensor as TensorInfo) : this.#upload([tensor])[0]!));
    backend.disposeData = (dataId, force) => {
      const stored = backend.tensorMap.has(dataId) ? backend.tensorMap.get(dataId) : null;
      const isFreed = dispose(dataId, force);
      if (isFreed && stored !== null) this.#free(stored);
      return isFreed;
    };
  }

  /** Returns a tensor with the same data, in a shape of the same size. */
  view({ dataId, dtype }: TensorInfo, shape: number[]): TensorInfo {
    this.#backend.incRef(dataId);
    return { dataId, dtype, shape };
  }

  /** Returns a tensor in the shape in which TensorFlow has its data. It has no reference of its own. */
  baseOf({ dataId, dtype }: TensorInfo): TensorInfo {
    return { dataId, dtype, shape: this.#backend.tensorMap.get(dataId).shape as number[] };
  }

  idOf(tensor: TensorInfo): number {
    const stored = this.#backend.tensorMap.get(tensor.dataId);
    const { values } = stored;
    const { shape } = tensor;
    if (values instanceof Int32Array && values.length <= MAX_RANK) return this.constant(shape, values);
    if (values instanceof Float32Array && isUniform(values)) {
      const scalar = this.constant([], values.subarray(0, 1));
      if (shape.length === 0) return scalar;
      stored.id = this.#execute('Fill', [this.#sides(stored.shape), scalar]).id;
      stored.values = null;
    } else if (values !== null) this.#upload([tensor]);
    if (util.arraysEqual(shape, stored.shape as number[])) return stored.id;
    const views = this.#views.get(stored) ?? [];
    const known = views.find((view) => util.arraysEqual(shape, view.shape as number[]));
    const view = known ?? this.#execute('Reshape', [stored.id, this.#sides(shape)]);
    if (known === undefined) this.#views.set(stored, [...views, view]);
    return view.id;
  }

  /** Returns the ID of a float32 scalar or of a few integers. It stays valid for a thousand other constants. */
  constant(shape: readonly number[], values: Float32Array | Int32Array): number {
    const { binding } = this.#backend;
    const isFloat = values instanceof Float32Array;
    const key = isFloat ? new Int32Array(values.buffer, values.byteOffset, 1)[0]! : `${shape}:${values}`;
    const type = isFloat ? binding.TF_FLOAT : binding.TF_INT32;
    return this.#cached(key, () => binding.createTensor(shape, type, values.slice()));
  }

  /** Like `constant`, for an int64 scalar. */
  int64(value: number): number {
    const { binding } = this.#backend;
    const words = () => new Int32Array(BigInt64Array.of(BigInt(value)).buffer);
    return this.#cached(`int64:${value}`, () => binding.createTensor([], binding.TF_INT64, words()));
  }

  #cached(key: string | number, create: () => number): number {
    const id = this.#constants.get(key) ?? create();
    this.#constants.delete(key);
    this.#constants.set(key, id);
    if (this.#constants.size > MAX_CONSTANTS) {
      const [oldest, unused] = this.#constants.entries().next().value!;
      this.#constants.delete(oldest);
      this.#backend.binding.deleteTensor(unused);
    }
    return id;
  }

  #sides(shape: readonly number[]): number {
    return this.constant([shape.length], Int32Array.from(shape));
  }

  #execute(name: string, ids: readonly number[]): Handle {
    return this.#backend.binding.executeOp(name, [], ids, 1)[0]!;
  }

  #free(stored: StoredTensor): void {
    const { binding } = this.#backend;
    for (const { id } of this.#views.get(stored) ?? []) binding.deleteTensor(id);
    this.#views.delete(stored);
    // After 2^31 tensors, the IDs of a binding without our patch are negative, and tfjs-node does not free those.
    if (stored.values === null && stored.id < 0) binding.deleteTensor(stored.id);
  }
}

function isUniform({ buffer, byteOffset, byteLength }: Float32Array): boolean {
  const bytes = new Uint8Array(buffer, byteOffset, byteLength);
  return byteLength > 0 && Buffer.compare(bytes.subarray(4), bytes.subarray(0, -4)) === 0;
}
