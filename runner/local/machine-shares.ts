import { availableParallelism } from 'node:os';
import { gpuShare, parseVisibleDevices } from './gpu-assignment.ts';
import { computeGpus } from './nvidia-gpus.ts';

/** By default, JAX and TensorFlow reserve most of a GPU's memory at their first operation. */
const WITHOUT_PREALLOCATION = { XLA_PYTHON_CLIENT_PREALLOCATE: 'false', TF_FORCE_GPU_ALLOW_GROWTH: 'true' };

/** Into how many parts a machine is divided. Both default to the number of copies. */
export interface MachineParts {
  readonly coreParts?: number;
  readonly gpuParts?: number | undefined;
}

/** Returns a function that gives each of this many copies its GPUs, and one of `coreParts` parts of the cores. */
export function machineShares(
  copies: number,
  inherited: NodeJS.ProcessEnv,
  { coreParts = copies, gpuParts = copies }: MachineParts = {},
): (rank: number) => NodeJS.ProcessEnv {
  const gpus = visibleGpus(inherited);
  return (rank) => ({
    OMP_NUM_THREADS: String(Math.max(1, Math.floor(availableParallelism() / coreParts))),
    ...(copies > Math.max(1, gpus.length) && WITHOUT_PREALLOCATION),
    ...inherited,
    MURMUR_LOCAL_RANK: String(rank),
    ...(gpus.length > 0 && { CUDA_VISIBLE_DEVICES: gpuShare(gpus, rank, gpuParts).join() }),
  });
}

export function visibleGpus({ CUDA_VISIBLE_DEVICES: visible }: NodeJS.ProcessEnv): string[] {
  return visible === undefined ? computeGpus() : parseVisibleDevices(visible);
}
