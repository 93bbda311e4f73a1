import { expect, test } from 'vitest';
import { requireQuota } from '../../../runner/scheduler/kubernetes/quota.ts';

const resources = { requests: { cpu: '1500m', memory: '4Gi' }, limits: { cpu: '2', 'nvidia.com/gpu': '1' } };
const pod = { spec: { containers: [{ name: 'peer', resources }] } };
const quota = (resource: string, hard: string, used: string) => ({
  metadata: { name: 'team' },
  spec: { hard: { [resource]: hard } },
  status: { used: { [resource]: used } },
});

test.each([
  ['pods', '5', '2', 3],
  ['count/pods', '1k', '998', 2],
  ['cpu', '4800m', '300m', 3],
  ['limits.cpu', '8', '100m', 3],
  ['requests.memory', '17G', '0', 3],
  ['memory', '16Gi', '4096Mi', 3],
  ['limits.nvidia.com/gpu', '4', '3', 1],
])('a quota of %s: %s, with %s used, has room for %i pods', (resource, hard, used, room) => {
  const quotas = [quota(resource, hard, used), quota('secrets', '0', '0')];
  requireQuota(quotas, pod, room);
  expect(() => requireQuota(quotas, pod, room + 1)).toThrow(`has room for ${room} of the ${room + 1} pods`);
});
