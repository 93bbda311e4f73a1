import { spawnSync } from 'node:child_process';
import { parseGpuList, parseVisibleDevices } from './gpu-assignment.ts';

/** `nvidia-smi` can hang if a GPU has fallen off the bus. */
const TIMEOUT_MS = 20_000;
/** A card with less than this share of the largest one's memory is taken for a display card. */
const MIN_MEMORY_SHARE = 1 / 3;
/** The number of processes that share this one's GPU. It is a variable, because worker threads and probes need it too. */
export const GPU_PROCESSES_VARIABLE = '_MURMUR_GPU_PROCESSES';

export interface NvidiaGpu {
  readonly name: string;
  readonly capability: number;
  /** NaN if the GPU shares the host's memory. */
  readonly memoryBytes: number;
}

/** Returns the output of `nvidia-smi`, which is empty if there is no driver. */
function nvidiaSmi(...args: string[]): string {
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

/** A GPU or a MIG instance, as a process gets it. */
interface Device extends NvidiaGpu {
  readonly uuid: string;
}

/** Returns them in PCI order. What `nvidia-smi` does not report is NaN. */
function devices(): Device[] {
  const listed = parseGpuList(nvidiaSmi('-L'));
  const cards = listed.length === 0 ? [] : nvidiaGpus();
  return listed.map(({ uuid, card, instanceBytes }) => {
    const { name = uuid, capability = Number.NaN, memoryBytes = Number.NaN } = cards[card] ?? {};
    return { uuid, name, capability, memoryBytes: instanceBytes ?? memoryBytes };
  });
}

/**
 * Returns the UUIDs of the GPUs worth training on, the largest first. CUDA and `nvidia-smi` agree on UUIDs, but not on
 * indices.
 *
 * @param isSupported If it holds for none, all count, so that the framework can explain why.
 */
export function computeGpus(isSupported = (_gpu: NvidiaGpu) => true): string[] {
  const all = devices();
  const usable = all.some(isSupported) ? all.filter(isSupported) : all;
  const largest = Math.max(...usable.map(({ memoryBytes }) => memoryBytes || 0));
  // Somebody has created a small MIG instance in order to use it.
  const isLarge = ({ uuid, memoryBytes }: Device) =>
    uuid.startsWith('MIG-') || !(memoryBytes < MIN_MEMORY_SHARE * largest);
  return usable
    .filter(isLarge)
    .sort((a, b) => (b.memoryBytes || 0) - (a.memoryBytes || 0))
    .map(({ uuid }) => uuid);
}

/** Returns the GPU that this process computes on, with this process's share of its memory. Null if that is unknown. */
export function assignedGpu(env = process.env): NvidiaGpu | null {
  const [entry = '0'] = parseVisibleDevices(env['CUDA_VISIBLE_DEVICES'] ?? '');
  const all = devices();
  // By default, CUDA numbers the fastest GPU first.
  if (env['CUDA_DEVICE_ORDER'] !== 'PCI_BUS_ID')
    all.sort((a, b) => b.capability - a.capability || b.memoryBytes - a.memoryBytes);
  // A container may number its only GPU as the host does.
  const gpu = all.length === 1 ? all[0] : (all[Number(entry)] ?? all.find(({ uuid }) => uuid.startsWith(entry)));
  if (!gpu?.memoryBytes) return null;
  const processes = Number(env[GPU_PROCESSES_VARIABLE]) || 1;
  const name = processes === 1 ? gpu.name : `each of the ${processes} processes on ${gpu.name}`;
  return { ...gpu, name, memoryBytes: gpu.memoryBytes / processes };
}
