/** @module-tag slow */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { selectBackend } from '../../../trainer/compute/backend-selection.ts';
import { runProbe } from '../../../trainer/compute/probe-process.ts';
import { locatePackage } from '../../../trainer/compute/tensorflow/native-builds.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { probeBackend } from '../../../trainer/machine/tensorflow-home.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';

const { topology } = topologyOf('mlp-100');
const root = mkdtempSync(join(tmpdir(), 'murmur-backends-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Creates a backend folder in which the GPU build of TensorFlow is the given script. */
function installStandIn(code: string): string {
  const folder = mkdtempSync(join(root, 'folder-'));
  const packageFolder = join(folder, 'gpu/node_modules/@tensorflow/tfjs-node-gpu');
  mkdirSync(packageFolder, { recursive: true });
  writeFileSync(join(packageFolder, 'index.js'), code);
  return folder;
}

/** A library that starts and computes like the `cpu` backend. `multiply` wraps its matrix products. */
function library({ hasGpu = true, multiply = 'return run();' } = {}): string {
  const { resolve } = createRequire(import.meta.url);
  return `
    const tf = require(${JSON.stringify(resolve('@tensorflow/tfjs-core'))});
    const { MathBackendCPU } = require(${JSON.stringify(resolve('@tensorflow/tfjs-backend-cpu'))});
    tf.registerBackend('tensorflow', () => Object.assign(new MathBackendCPU(), { isUsingGpuDevice: ${hasGpu} }));
    for (const kernel of tf.getKernelsForBackend('cpu')) {
      const kernelFunc = (args) => {
        const run = () => kernel.kernelFunc(args);
        if (!kernel.kernelName.includes('MatMul')) return run();
        ${multiply}
      };
      tf.registerKernel({ ...kernel, backendName: 'tensorflow', kernelFunc });
    }`;
}

const filledWith = (value: string) =>
  library({ multiply: `const out = run(); args.backend.data.get(out.dataId).values.fill(${value}); return out;` });
const probe = (code: string, timeoutMs?: number) =>
  probeBackend({ backend: 'tensorflow-gpu', topology, tensorflowFolder: installStandIn(code) }, timeoutMs);
const invalidPtx = library({
  multiply: String.raw`throw new Error('Invalid TF_Status: 13\nMessage: CUDA_ERROR_INVALID_PTX');`,
});

it('prefers the installation of murmur setup to a copy from npm', () => {
  const folder = mkdtempSync(join(root, 'folder-'));
  const installed = join(realpathSync(folder), 'node_modules/zod/index.js');
  mkdirSync(dirname(installed), { recursive: true });
  writeFileSync(installed, '');
  expect(locatePackage('zod', folder)).toEqual([installed, createRequire(import.meta.url).resolve('zod')]);
});

describe('the trial of a GPU backend', () => {
  it('passes if the library computes correctly', async () => {
    expect(await probe(library())).toEqual({ outcome: 'passed' });
  });

  it('reports an error as its outcome instead of throwing', async () => {
    const trial = await runProbe({ backend: 'webgpu', topology, tensorflowFolder: root });
    expect(trial).toEqual({ outcome: 'failed', problem: 'it is not installed' });
  });

  it('reports nothing if there is no GPU', async () => {
    expect(await probe(library({ hasGpu: false }))).toEqual({ outcome: 'no device' });
  });

  it.each([
    ['is killed while it loads', 'process.kill(process.pid, "SIGKILL");', 'it crashed with SIGKILL'],
    [
      'exits in a kernel',
      library({ multiply: 'console.error("F0000 no kernel image"); process.exit(9);' }),
      'it exited with status 9: F0000 no kernel image',
    ],
    ['computes NaN', filledWith('NaN'), 'the loss is NaN'],
    ['computes zeros', filledWith('0'), "its gradients do not match the cpu backend's"],
  ])('fails if the library %s', async (_, code, problem) => {
    expect(await probe(code)).toEqual({ outcome: 'failed', problem });
  });

  it('fails if the library hangs', async () => {
    const hang = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);';
    expect(await probe(hang, 100)).toEqual({ outcome: 'failed', problem: 'the trial step timed out after 0.1 s' });
  });
});

describe('backend selection', () => {
  it('takes the next backend, with one line of explanation, if the best one starts but cannot compute', async () => {
    const lines: string[] = [];
    const tensorflowFolder = installStandIn(invalidPtx);
    const onFallback = (line: string) => lines.push(line);
    const { backend } = await createCompute({
      topology,
      backend: null,
      tensorflowFolder,
      onFallback,
      probe: probeBackend,
    });
    expect(['native', 'wasm']).toContain(backend);
    expect(lines[0]).toBe(
      `backend tensorflow-gpu failed a trial step (CUDA_ERROR_INVALID_PTX); using ${backend} instead`,
    );
  });

  it('does not replace a forced backend', async () => {
    const tensorflowFolder = installStandIn(invalidPtx);
    const { backend } = await createCompute({ topology, backend: 'tensorflow-gpu', tensorflowFolder });
    expect(backend).toBe('tensorflow-gpu');
  });

  it('names every failure if no backend passes', async () => {
    await expect(selectBackend(['wasm', 'cpu'], (name) => Promise.reject(new Error(`${name} broke`)))).rejects.toThrow(
      'wasm failed a trial step (wasm broke), cpu failed a trial step (cpu broke)',
    );
  });
});
