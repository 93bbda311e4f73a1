import { backend, setBackend, type Tensor, tensor, tidy } from '@tensorflow/tfjs-core';
import { expect } from 'vitest';
import type { BackendName } from '../../../src/config/backends.ts';
import type { Random } from '../../../src/support/random.ts';
import { chooseBackend } from '../../../trainer/compute/backends.ts';
import { useKernels } from '../../../trainer/compute/kernel-set.ts';

/** Starts the two backends that are compared. */
export async function startBoth(): Promise<void> {
  for (const name of ['wasm', 'cpu'] as const) await chooseBackend(name);
}

/** Returns a tensor of normally distributed values. */
export function normalTensor(shape: number[], random: Random): Tensor {
  const size = shape.reduce((product, length) => product * length, 1);
  return tensor(
    Float32Array.from({ length: size }, () => random.normal()),
    shape,
  );
}

/** Asserts that `work` gives the same result on `wasm`, or on `native`, as on `cpu`. */
export function expectSame(work: () => Tensor, tolerance = 2e-5, tested: BackendName = 'wasm'): void {
  const ours = on(tested, work);
  const oracle = on('cpu', work);
  expect(ours.shape).toEqual(oracle.shape);
  // The tolerance is relative to the largest entry, because the backends sum in different orders.
  const scale = oracle.data.reduce((most, entry) => Math.max(most, Math.abs(entry)), 1);
  const apart = oracle.data.findIndex((entry, i) => !(Math.abs(ours.data[i]! - entry) / scale < tolerance));
  expect([apart, ours.data[apart], oracle.data[apart]]).toEqual([-1, undefined, undefined]);
}

/** Runs `work` on a backend and returns its values. It must not leak tensors. */
function on(name: BackendName, work: () => Tensor): { shape: number[]; data: Float32Array } {
  void setBackend(name === 'native' ? 'wasm' : name);
  useKernels(name === 'native' ? 'native' : 'portable');
  const held = backend().numDataIds();
  let shape: number[] = [];
  let data = new Float32Array(0);
  tidy(() => {
    const result = work();
    shape = result.shape;
    data = result.dataSync<'float32'>().slice();
  });
  expect(backend().numDataIds()).toBe(held);
  return { shape, data };
}
