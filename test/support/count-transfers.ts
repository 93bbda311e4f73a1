import { findBackend } from '@tensorflow/tfjs-core';
import { NATIVE_ENGINE } from '../../trainer/compute/native-builds.ts';
import type { NodeBackend } from '../../trainer/compute/tensorflow-binding.ts';

/** Counts what crosses the binding of tfjs-node, which on a GPU is what crosses the bus. Shapes stay on the host. */
export async function countTransfers(work: () => Promise<unknown>) {
  const backend = findBackend(NATIVE_ENGINE) as unknown as {
    binding: NodeBackend['binding'] & { tensorDataSync(id: number): Float32Array };
  };
  const { binding } = backend;
  const counts = { transfers: 0, bytes: 0 };
  const counted = <T extends ArrayBufferView>(values: T) => {
    counts.transfers++;
    counts.bytes += values.byteLength;
    return values;
  };
  backend.binding = Object.create(binding, {
    createTensor: {
      value: (shape: number[], type: number, values: Float32Array) =>
        binding.createTensor(shape, type, type === binding.TF_INT32 && values.length < 128 ? values : counted(values)),
    },
    tensorDataSync: { value: (id: number) => counted(binding.tensorDataSync(id)) },
  });
  try {
    await work();
  } finally {
    backend.binding = binding;
  }
  return counts;
}
