import type { PodTemplateSpec, ResourceQuota } from 'kubernetes-types/core/v1.js';
import { configError } from '../../../src/support/errors.ts';

const UNITS: Readonly<Record<string, number>> = {
  ...{ n: 1e-9, u: 1e-6, m: 1e-3, '': 1, k: 1e3, M: 1e6, G: 1e9, T: 1e12, P: 1e15, E: 1e18 },
  ...{ Ki: 2 ** 10, Mi: 2 ** 20, Gi: 2 ** 30, Ti: 2 ** 40, Pi: 2 ** 50, Ei: 2 ** 60 },
};
/** Thousandths of a core are not exact in binary. */
const TOLERANCE = 1e-9;

/**
 * Throws CONFIG_INVALID unless so many pods fit at once. Kubernetes would start those that do, and they would wait for the
 * others. A quota with scopes may not apply to these pods, and is left to Kubernetes.
 */
export function requireQuota(quotas: readonly ResourceQuota[], pod: PodTemplateSpec, count: number): void {
  for (const { metadata, spec, status } of quotas) {
    if (spec?.scopes !== undefined || spec?.scopeSelector !== undefined) continue;
    for (const [resource, hard] of Object.entries(spec?.hard ?? {})) {
      const used = status?.used?.[resource] ?? '0';
      const needed = usageOf(pod, resource);
      const fitting = Math.floor((parseQuantity(hard) - parseQuantity(used)) / needed + TOLERANCE);
      if (needed === 0 || fitting >= count) continue;
      const problem = `the quota ${metadata!.name} has room for ${Math.max(0, fitting)} of the ${count} pods (${resource}: ${used} of ${hard} used)`;
      throw configError(
        '--peers',
        problem,
        'lower --peers, --cpus, --memory or --gpus, or wait until other pods have ended',
      );
    }
  }
}

/** Returns how much of a quota's resource one pod takes. */
function usageOf({ spec }: PodTemplateSpec, resource: string): number {
  if (resource === 'pods' || resource === 'count/pods') return 1;
  const kind = resource.startsWith('limits.') ? 'limits' : 'requests';
  const name = resource.replace(/^(limits|requests)\./, '');
  return spec!.containers.reduce((sum, { resources }) => sum + parseQuantity(resources?.[kind]?.[name] ?? '0'), 0);
}

function parseQuantity(text: string): number {
  const [, number, unit = ''] = /^([\d.]+(?:[eE][+-]?\d+)?)([a-zA-Z]*)$/.exec(text) ?? [];
  return Number(number) * (UNITS[unit] ?? Number.NaN);
}
