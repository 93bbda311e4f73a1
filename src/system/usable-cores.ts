import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';

/** The files with a container's CPU quota and its period, in versions 2 and 1 of control groups. */
const QUOTA_FILES = [['cpu.max'], ['cpu/cpu.cfs_quota_us', 'cpu/cpu.cfs_period_us']];

/** Returns the cores that this process may use, by its affinity and its container's quota. Node 20 ignores the quota. */
export function usableCores(cgroup = '/sys/fs/cgroup'): number {
  const quotas = QUOTA_FILES.flatMap((names) => {
    try {
      const [quota, period] = names.flatMap((name) => readFileSync(`${cgroup}/${name}`, 'utf8').split(' ').map(Number));
      return quota! > 0 && period! > 0 ? Math.ceil(quota! / period!) : [];
    } catch {
      return [];
    }
  });
  return Math.min(availableParallelism(), ...quotas);
}
