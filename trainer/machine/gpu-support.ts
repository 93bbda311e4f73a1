import { gpuForRank } from '../../runner/local/gpu-assignment.ts';
import { type NvidiaGpu, nvidiaGpus } from '../../runner/local/nvidia-gpus.ts';
import type { BackendName } from '../../src/config/backends.ts';
import { backendUnavailable, type MurmurError } from '../../src/support/errors.ts';
import { isGpu } from '../compute/compute.ts';
import { nativeBuilds } from '../compute/tensorflow/native-builds.ts';

/** The compute capabilities that TensorFlow's wheel runs on. Its PTX fails on Blackwell (TensorFlow issue 90291). */
const SUPPORTED = { from: 6, below: 10 };

export function runsTensorFlow({ capability }: NvidiaGpu): boolean {
  return !(capability < SUPPORTED.from || capability >= SUPPORTED.below);
}

/** Returns the error for a host that has GPUs, but none that TensorFlow runs on. Otherwise null. */
export function unsupportedGpuError(gpus = nvidiaGpus()): MurmurError | null {
  if (gpus.length === 0 || gpus.some(runsTensorFlow)) return null;
  const { name, capability } = gpus[0]!;
  const problem = `${name} has compute capability ${capability.toFixed(1)}, but TensorFlow runs only on 6.0 to 9.0`;
  return backendUnavailable('tensorflow-gpu', problem, 'run murmur setup webgpu instead');
}

/** Warns if a peer has chosen the CPU because nobody has set up its GPU. */
export function unusedGpuWarnings(backend: BackendName): string[] {
  const isHidden = gpuForRank(0, process.env['CUDA_VISIBLE_DEVICES'], () => ['0']) === null;
  const gpus = isGpu(backend) || isHidden ? [] : nvidiaGpus();
  const setup = unsupportedGpuError(gpus) ? 'murmur setup webgpu' : nativeBuilds['tensorflow-gpu'].setup;
  return gpus.slice(0, 1).map(({ name }) => `training on the CPU, because ${name} has no backend; run: ${setup}`);
}
