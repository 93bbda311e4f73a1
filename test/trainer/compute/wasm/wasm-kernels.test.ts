import { getKernelsForBackend, memory, tensor1d } from '@tensorflow/tfjs-core';
import { beforeAll, describe, expect, it } from 'vitest';
import { chooseBackend, onBackend } from '../../../../trainer/compute/backends.ts';
import { startBoth } from '../oracle.ts';

describe('the wasm backend', () => {
  const handlers = process.listeners('uncaughtException');
  beforeAll(startBoth);

  it('installs no handlers for uncaught errors', () => {
    expect(process.listeners('uncaughtException')).toEqual(handlers);
  });

  it('registers each kernel once, including those needed to train a convolution', () => {
    const names = getKernelsForBackend('wasm').map(({ kernelName }) => kernelName);
    expect(new Set(names).size).toBe(names.length);
    expect(names).toEqual(expect.arrayContaining(['Conv2DBackpropFilter', 'Conv2DBackpropInput', 'MaxPoolGrad']));
  });
});

describe('a copy of a tensor on the wasm backend', () => {
  beforeAll(() => chooseBackend('wasm'));

  it('shares the memory of the original, outlives it and does not leak', () =>
    onBackend('wasm', () => {
      const before = memory().numDataBuffers;
      const first = tensor1d([1, 2, 3]);
      const copy = first.clone();
      expect(memory().numDataBuffers).toBe(before + 1);
      first.dispose();
      // This would reuse the original's memory if it had been freed.
      const other = tensor1d([4, 5, 6]);
      expect([...copy.dataSync()]).toEqual([1, 2, 3]);
      for (const tensor of [copy, other]) tensor.dispose();
      expect(memory().numDataBuffers).toBe(before);
    }));

  it('keeps its type', () =>
    onBackend('wasm', () => {
      const whole = tensor1d([1, -2], 'int32').clone();
      const truth = tensor1d([true, false]).clone();
      expect([whole.dtype, ...whole.dataSync()]).toEqual(['int32', 1, -2]);
      expect([truth.dtype, ...truth.dataSync()]).toEqual(['bool', 1, 0]);
      for (const tensor of [whole, truth]) tensor.dispose();
    }));
});
