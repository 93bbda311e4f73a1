import { cp } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';
import { murmurInProcess } from './in-process.ts';

const workplace = new Workplace();
const murmur = (...args: string[]) => murmurInProcess(args, workplace.folder);

test.each([
  ['launch-1', '422ddbbdce772057', [70, 70]],
  ['launch-2/ssh', '95863cd3b61925e8', [20, 21]],
  ['launch-2/slurm', 'ff60429a49ef44bc', [20, 21]],
  ['launch-2/kubernetes', 'ec7731fef4b86614', [20, 21]],
])('the launch record %s gives its status and its report', async (sample, fingerprint, steps) => {
  await cp(new URL(`../released/${sample}`, import.meta.url), workplace.path(sample), { recursive: true });
  const status = await murmur('status', sample, '--json');
  const fetched = await murmur('fetch', sample, '--json');
  const peers = steps.map((samples) => ({ state: 'finished', samples }));
  expect(JSON.parse(status.stdout)).toMatchObject({ hasEnded: true, peers });
  expect([fetched.status, JSON.parse(fetched.stdout).fingerprint]).toEqual([0, fingerprint]);
});
