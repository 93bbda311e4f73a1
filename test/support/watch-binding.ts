import { findBackend } from '@tensorflow/tfjs-core';
import { NATIVE_ENGINE } from '../../trainer/compute/tensorflow/native-builds.ts';
import type { Handle, NodeBackend } from '../../trainer/compute/tensorflow/tensorflow-binding.ts';

type Binding = NodeBackend['binding'];

/** Replaces some functions of tfjs-node's binding during `work`. */
export async function withBinding<T>(replace: (binding: Binding) => Partial<Binding>, work: () => Promise<T>) {
  const backend = findBackend(NATIVE_ENGINE) as unknown as NodeBackend;
  const { binding } = backend;
  backend.binding = Object.create(binding, Object.getOwnPropertyDescriptors(replace(binding)));
  try {
    return await work();
  } finally {
    backend.binding = binding;
  }
}

/** Counts what crosses the binding, which on a GPU is what crosses the bus. Shapes stay on the host. */
export async function countTransfers(work: () => Promise<unknown>) {
  const counts = { transfers: 0, bytes: 0 };
  const counted = <T extends ArrayBufferView>(values: T) => {
    counts.transfers++;
    counts.bytes += values.byteLength;
    return values;
  };
  await withBinding(
    (binding) => ({
      createTensor: (shape, type, values) =>
        binding.createTensor(shape, type, type === binding.TF_INT32 && values.length < 128 ? values : counted(values)),
      tensorDataSync: (id) => counted(binding.tensorDataSync(id)),
    }),
    work,
  );
  return counts;
}

/** Follows the tensors that TensorFlow creates and frees, like the allocator of a device. */
export class TensorLedger {
  created = 0;
  peakBytes = 0;
  refusals = 0;
  /** Views share the buffer of their input. */
  readonly #buffers = new Map<number, { bytes: number }>();
  readonly #capacity: number;
  readonly #hasOverflowed: boolean;

  /** @param hasOverflowed Whether the IDs of results are negative. Tensors that outlive `during` are then unusable. */
  constructor(capacity = Number.POSITIVE_INFINITY, hasOverflowed = false) {
    this.#capacity = capacity;
    this.#hasOverflowed = hasOverflowed;
  }

  get live(): number {
    return this.#buffers.size;
  }

  during<T>(work: () => Promise<T>): Promise<T> {
    const actual = (id: number) => id & 0x7fff_ffff;
    return withBinding(
      (binding) => ({
        createTensor: (shape, type, values) => {
          const id = binding.createTensor(shape, type, values);
          this.#add({ id, shape });
          return id;
        },
        deleteTensor: (id) => {
          this.#buffers.delete(actual(id));
          binding.deleteTensor(actual(id));
        },
        tensorDataSync: (id) => binding.tensorDataSync(actual(id)),
        executeOp: (name, attributes, ids, outputs) => {
          const isView = name === 'Reshape' || name === 'Identity';
          if (!isView && this.#bytes > this.#capacity) {
            this.refusals++;
            throw new Error('OOM when allocating tensor with shape[1] and type float');
          }
          const results = binding.executeOp(name, attributes, ids.map(actual), outputs);
          for (const result of results) this.#add(result, isView ? actual(ids[0]!) : undefined);
          return this.#hasOverflowed ? results.map((each) => ({ ...each, id: each.id | -0x8000_0000 })) : results;
        },
      }),
      work,
    );
  }

  get #bytes(): number {
    return [...new Set(this.#buffers.values())].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  #add({ id, shape }: Handle, viewOf?: number): void {
    const own = { bytes: viewOf === undefined ? shape.reduce((size, side) => size * side, 4) : 0 };
    this.#buffers.set(id, this.#buffers.get(viewOf ?? -1) ?? own);
    this.created++;
    this.peakBytes = Math.max(this.peakBytes, this.#bytes);
  }
}
