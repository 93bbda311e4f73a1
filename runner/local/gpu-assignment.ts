/**
 * Returns the `CUDA_VISIBLE_DEVICES` value that assigns one GPU to a process, or null if there is no GPU. GPUs are
 * assigned to local ranks round-robin, so they are shared only if there are more processes than GPUs.
 *
 * @param visible The current `CUDA_VISIBLE_DEVICES` (indices, UUIDs or MIG instances). The result is always one of its
 * entries, which preserves a scheduler's binding.
 * @param listGpus Lists the host's GPUs. Called only if `visible` is not set.
 */
export function gpuForRank(
  localRank: number,
  visible: string | undefined,
  listGpus: () => readonly string[],
): string | null {
  const gpus = visible === undefined ? listGpus() : parseVisibleDevices(visible);
  return gpus.length === 0 ? null : gpus[localRank % gpus.length]!;
}

/** Returns the GPUs of one of several processes: an equal share, or one that it has in common with others. */
export function gpuShare(gpus: readonly string[], rank: number, processes: number): string[] {
  const count = Math.max(1, Math.floor(gpus.length / processes));
  const first = (rank * count) % gpus.length;
  return gpus.slice(first, first + count);
}

/** Parses the list as CUDA does, stopping at the first invalid entry, such as `-1`. */
export function parseVisibleDevices(visible: string): string[] {
  const entries = visible.split(',').map((entry) => entry.trim());
  const invalid = entries.findIndex((entry) => !/^(\d+|(GPU|MIG)-\S+)$/.test(entry));
  return invalid < 0 ? entries : entries.slice(0, invalid);
}

/** Returns how many of a host's processes get the same GPU as this one from `gpuForRank`. */
export function processesOnGpu(localRank: number, localSize: number, gpus: number): number {
  return Math.max(1, Math.ceil((localSize - (localRank % gpus)) / gpus));
}

/** A GPU, or a MIG instance of one. */
export interface ListedGpu {
  readonly uuid: string;
  /** The index of its card in `nvidia-smi`. */
  readonly card: number;
  /** The memory in the name of a MIG instance. In a container, `nvidia-smi` does not report it otherwise. */
  readonly instanceBytes: number | null;
}

/** Parses the output of `nvidia-smi -L`. A GPU partitioned with MIG is replaced by its instances. */
export function parseGpuList(listing: string): ListedGpu[] {
  let card = -1;
  const all = Array.from(listing.matchAll(/^(.*)\(UUID: ((?:GPU|MIG)-[^)\s]+)\)/gm), ([, label, uuid]) => {
    if (uuid!.startsWith('GPU-')) card++;
    const gigabytes = /MIG \S*?(\d+)gb/.exec(label!)?.[1];
    return { uuid: uuid!, card, instanceBytes: gigabytes === undefined ? null : 1e9 * Number(gigabytes) };
  });
  return all.filter(({ uuid }, index) => uuid.startsWith('MIG-') || !all[index + 1]?.uuid.startsWith('MIG-'));
}
