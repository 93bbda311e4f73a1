import { spawnSync } from 'node:child_process';
import { MurmurError } from '../../src/support/errors.ts';
import type { BackendName } from '../compute/compute.ts';
import { isGpu } from '../compute/compute.ts';
import { gpuForRank } from '../compute/gpu-assignment.ts';
import { nativeBuilds } from '../compute/native-builds.ts';

/** `nvidia-smi` can hang if a GPU has fallen off the bus. */
const TIMEOUT_MS = 20_000;
/** The compute capabilities that TensorFlow's wheel runs on. Its PTX fails on Blackwell (TensorFlow issue 90291). */
const SUPPORTED = { from: 6, below: 10 };

export interface NvidiaGpu {
  readonly name: string;
  readonly capability: number;
  /** NaN if the GPU shares the host's memory. */
  readonly memoryBytes: number;
}

/** Returns the output of `nvidia-smi`, which is empty if there is no driver. */
export function nvidiaSmi(...args: string[]): string {
  return spawnSync('nvidia-smi', args, { encoding: 'utf8', timeout: TIMEOUT_MS, killSignal: 'SIGKILL' }).stdout ?? '';
}

export function nvidiaGpus(): NvidiaGpu[] {
  const listing = nvidiaSmi('--query-gpu=name,compute_cap,memory.total', '--format=csv,noheader,nounits');
  return Array.from(listing.matchAll(/^(.+), (\d+\.\d+), (.+)$/gm), ([, name, capability, mebibytes]) => ({
    name: name!,
    capability: Number(capability),
    memoryBytes: Number(mebibytes) * 2 ** 20,
  }));
}

/** Returns the error for a host that has GPUs, but none that TensorFlow runs on. Otherwise null. */
export function unsupportedGpuError(gpus = nvidiaGpus()): MurmurError | null {
  if (gpus.length === 0 || gpus.some(({ capability }) => capability >= SUPPORTED.from && capability < SUPPORTED.below))
    return null;
  const { name, capability } = gpus[0]!;
  const problem = `${name} has compute capability ${capability.toFixed(1)}, but TensorFlow runs only on 6.0 to 9.0`;
  return new MurmurError({
    code: 'BACKEND_UNAVAILABLE',
    backend: 'tensorflow-gpu',
    problem,
    hint: 'run murmur setup webgpu instead',
  });
}

/** Warns if a peer has chosen the CPU because nobody has set up its GPU. */
export function unusedGpuWarnings(backend: BackendName): string[] {
  const isHidden = gpuForRank(0, process.env['CUDA_VISIBLE_DEVICES'], () => ['0']) === null;
  const gpus = isGpu(backend) || isHidden ? [] : nvidiaGpus();
  const setup = unsupportedGpuError(gpus) ? 'murmur setup webgpu' : nativeBuilds['tensorflow-gpu'].setup;
  return gpus.slice(0, 1).map(({ name }) => `training on the CPU, because ${name} has no backend; run: ${setup}`);
}
