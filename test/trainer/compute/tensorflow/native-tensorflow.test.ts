import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import util from 'node:util';
import { findBackend, removeBackend } from '@tensorflow/tfjs-core';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { loadNativeTensorFlow } from '../../../../trainer/compute/tensorflow/native-tensorflow.ts';

let folder: string;
let load: typeof loadNativeTensorFlow;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-native-'));
  // Reset the modules to simulate a new process.
  vi.resetModules();
  ({ loadNativeTensorFlow: load } = await import('../../../../trainer/compute/tensorflow/native-tensorflow.ts'));
});
afterEach(async () => {
  if (findBackend('tensorflow') !== null) removeBackend('tensorflow');
  await rm(folder, { recursive: true });
});

async function put(build: 'cpu' | 'gpu', code: string): Promise<void> {
  const name = build === 'cpu' ? 'tfjs-node' : 'tfjs-node-gpu';
  const place = join(folder, build, 'node_modules', '@tensorflow', name);
  await mkdir(place, { recursive: true });
  await writeFile(join(place, 'index.js'), code);
}

/** A fake package that registers a backend and reports whether it uses a GPU. */
const registering = (isUsingGpuDevice: boolean) => {
  const core = JSON.stringify(createRequire(import.meta.url).resolve('@tensorflow/tfjs-core'));
  return `require(${core}).registerBackend('tensorflow', () => ({ isUsingGpuDevice: ${isUsingGpuDevice}, dispose() {} }))`;
};
const refused = (backend: string, problem: RegExp, hint: RegExp) =>
  expect.objectContaining({
    failure: {
      code: 'BACKEND_UNAVAILABLE',
      backend,
      problem: expect.stringMatching(problem),
      hint: expect.stringMatching(hint),
    },
  });

describe('TensorFlow', () => {
  it('is loaded from the folder once per process', async () => {
    await put('cpu', registering(false));
    load('tensorflow', folder);
    load('tensorflow', folder);
    await put('gpu', registering(true));
    expect(() => load('tensorflow-gpu', folder)).toThrow(
      refused('tensorflow-gpu', /has already loaded tensorflow/, /only one TensorFlow backend/),
    );
  });

  it('reports the setup command if it is not installed', () => {
    const missing = /^it is not installed$/;
    expect(() => load('tensorflow', folder)).toThrow(refused('tensorflow', missing, /^run: murmur setup tensorflow$/));
    expect(() => load('tensorflow', null)).toThrow(refused('tensorflow', missing, /setup/));
    expect(() => load('tensorflow-gpu', folder)).toThrow(refused('tensorflow-gpu', missing, /setup tensorflow --gpu$/));
  });

  it('reports a load failure in one line', async () => {
    await put('cpu', `throw new Error('no such library\\nand more')`);
    const problem = /^@tensorflow\/tfjs-node failed to load: no such library$/;
    expect(() => load('tensorflow', folder)).toThrow(refused('tensorflow', problem, /run: murmur setup/));
  });

  it('serves as the CPU backend but not the GPU backend if there is no GPU', async () => {
    await put('gpu', registering(false));
    const none = refused('tensorflow-gpu', /found no usable GPU/, /nvidia-smi/);
    expect(() => load('tensorflow-gpu', folder)).toThrow(none);
    expect(() => load('tensorflow-gpu', folder)).toThrow(none);
    load('tensorflow', folder);
  });

  it('serves as the GPU backend but not the CPU backend if there is a GPU', async () => {
    await put('gpu', registering(true));
    load('tensorflow-gpu', folder);
    expect(() => load('tensorflow', folder)).toThrow(refused('tensorflow', /is using the GPU/, /tensorflow-gpu/));
  });

  it('gets a polyfill for the function that newer Node versions removed', async () => {
    await put('cpu', `${registering(false)};\nif (!require('util').isNullOrUndefined(null)) throw new Error()`);
    load('tensorflow', folder);
    expect((util as unknown as { isNullOrUndefined(value: unknown): boolean }).isNullOrUndefined(0)).toBe(false);
  });
});
