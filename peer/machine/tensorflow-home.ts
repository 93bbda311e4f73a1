import { spawnSync } from 'node:child_process';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { gpuForRank, parseGpuList } from '../../src/compute/gpu-assignment.ts';
import { locateBuild, nativeEnvironment } from '../../src/compute/native-builds.ts';

/** `nvidia-smi` can hang on a GPU that has fallen off the bus. */
const LIST_GPUS_TIMEOUT_MS = 20_000;

/** Where `murmur setup tensorflow` keeps the native backends, after the XDG base directory specification. */
export function tensorflowFolder(): string {
  const { MURMUR_TENSORFLOW: own, XDG_DATA_HOME: data } = process.env;
  return own || join(data || join(homedir(), '.local', 'share'), 'murmuration', 'tensorflow');
}

/** Readies the process for the library, before the thread that loads it starts; what the user has set stands. */
export function setTensorFlowEnvironment(): void {
  const { XDG_RUNTIME_DIR: desktop, MESA_VK_DEVICE_SELECT: chosenGpu } = process.env;
  for (const [name, value] of Object.entries(nativeEnvironment)) process.env[name] ??= value;
  // Mesa's Vulkan asks the desktop which GPU shows it, and complains on standard error where there is none.
  if (!desktop && !chosenGpu) process.env['NODEVICE_SELECT'] ??= '1';
}

/** Restricts this process to the NVIDIA GPU of its local rank. Call it on the main thread, before TensorFlow loads. */
export function assignGpu(localRank: number): void {
  const gpu = gpuForRank(localRank, process.env['CUDA_VISIBLE_DEVICES'], listGpus);
  if (gpu !== null) process.env['CUDA_VISIBLE_DEVICES'] = gpu;
}

/** The UUIDs of the GPUs that TensorFlow could use. Unlike indices, they mean the same to CUDA and to `nvidia-smi`. */
function listGpus(): string[] {
  if (locateBuild('tensorflow-gpu', tensorflowFolder()).length === 0) return [];
  const options = { encoding: 'utf8', timeout: LIST_GPUS_TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
  return parseGpuList(spawnSync('nvidia-smi', ['-L'], options).stdout ?? '');
}
