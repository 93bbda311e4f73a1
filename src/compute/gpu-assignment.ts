/**
 * Returns the value of `CUDA_VISIBLE_DEVICES` that gives a process one GPU, or null if there is no choice to make. Local ranks take the
 * GPUs in turn, so they share one only if there are more processes than GPUs.
 *
 * @param visible the current `CUDA_VISIBLE_DEVICES`: indices, UUIDs or MIG instances. The result is always one of its entries, which keeps a
 * scheduler's binding intact.
 * @param listGpus lists the host's GPUs; called only if `visible` is not set
 */
export function gpuForRank(
  localRank: number,
  visible: string | undefined,
  listGpus: () => readonly string[],
): string | null {
  const gpus = visible === undefined ? listGpus() : parseVisibleDevices(visible);
  return gpus.length === 0 ? null : gpus[localRank % gpus.length]!;
}

/** CUDA ignores the first invalid entry, such as `-1`, and all entries after it. */
function parseVisibleDevices(visible: string): string[] {
  const entries = visible.split(',').map((entry) => entry.trim());
  const invalid = entries.findIndex((entry) => !/^(\d+|(GPU|MIG)-\S+)$/.test(entry));
  return invalid < 0 ? entries : entries.slice(0, invalid);
}

/** Extracts the UUIDs from the output of `nvidia-smi -L`. A GPU that is partitioned with MIG is replaced by its instances. */
export function parseGpuList(listing: string): string[] {
  const uuids = Array.from(listing.matchAll(/\(UUID: ((?:GPU|MIG)-[^)\s]+)\)/g), (match) => match[1]!);
  return uuids.filter((uuid, index) => uuid.startsWith('MIG-') || !uuids[index + 1]?.startsWith('MIG-'));
}
