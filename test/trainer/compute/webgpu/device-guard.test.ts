/** @module-tag webgpu */
import { add, findBackend, matMul, tensor1d, tidy, zeros } from '@tensorflow/tfjs-core';
import { describe, expect, it, vi } from 'vitest';
import { onBackend } from '../../../../trainer/compute/backends.ts';
import { type GuardedBackend, guardDevice } from '../../../../trainer/compute/webgpu/device-guard.ts';
import { presentBackends } from '../../../support/backends.ts';

interface RealDevice {
  readonly limits: { readonly maxStorageBufferBindingSize: number };
  createBuffer(descriptor: { size: number; usage: number }): unknown;
}

describe.runIf(presentBackends.includes('webgpu'))('on a WebGPU device', () => {
  const device = () => (findBackend('webgpu') as unknown as { device: RealDevice }).device;
  const sum = () => onBackend('webgpu', () => add(tensor1d([1, 2]), tensor1d([3, 4])).data());

  it('rejects a tensor above the limits and still handles smaller ones', async () => {
    const side = Math.ceil(Math.sqrt(device().limits.maxStorageBufferBindingSize / 4)) + 1;
    const product = onBackend('webgpu', () => tidy(() => matMul(zeros([side, 1]), zeros([1, side]))));
    await expect(product).rejects.toThrow(new RegExp(`${side}, ${side}\\] needs .* bytes.*lower training.batchSize`));
    expect([...(await sum())]).toEqual([4, 6]);
  });

  // Last, because the device is unusable afterward.
  it('fails every read after a validation error', async () => {
    device().createBuffer({ size: 4, usage: 0 });
    const expected = { code: 'DEVICE_FAILED', message: expect.stringContaining('the GPU rejected an operation (') };
    const failures = await Promise.all([sum(), sum()].map((read) => read.catch((error) => error)));
    expect(failures).toMatchObject([expected, expected]);
    await expect(sum()).rejects.toMatchObject(expected);
  });
});

describe('with a fake device', () => {
  function guarded(errors: Record<string, string>, lost: Promise<{ message: string }> = new Promise(() => {})) {
    const scopes: string[] = [];
    const read = vi.fn(async (_: object): Promise<unknown> => [0]);
    const backend: GuardedBackend = {
      device: {
        limits: { maxBufferSize: 64, maxStorageBufferBindingSize: 32 },
        lost,
        pushErrorScope: (filter) => void scopes.push(filter),
        popErrorScope: async () => {
          const message = errors[scopes.pop()!];
          return message === undefined ? null : { message };
        },
      },
      tensorMap: { get: (shape) => ({ shape: shape as number[] }) },
      uploadToGPU: () => {},
      read,
    };
    guardDevice(backend);
    return { backend, read };
  }

  it('applies the smaller of the two limits', () => {
    const { backend } = guarded({});
    backend.uploadToGPU([2, 4]);
    expect(() => backend.uploadToGPU([3, 3])).toThrow("needs 36 bytes, but this GPU's limit for one buffer is 32");
  });

  it('reports running out of memory rather than the validation errors that follow', async () => {
    const { backend } = guarded({ validation: 'invalid buffer', 'out-of-memory': 'vkAllocateMemory failed\n  at x' });
    await expect(backend.read({})).rejects.toThrow('the GPU is out of memory (vkAllocateMemory failed); lower');
  });

  it('reports an internal error', async () => {
    await expect(guarded({ internal: 'bad shader' }).backend.read({})).rejects.toThrow('internal error (bad shader)');
  });

  it('reports a lost device rather than the aborted read', async () => {
    const { backend, read } = guarded({}, Promise.resolve({ message: 'reset' }));
    read.mockRejectedValue(new Error('aborted'));
    await expect(backend.read({})).rejects.toThrow('the GPU device was lost (reset)');
  });
});
