import { cp } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();

test('a launch record of version 1 gives its status and its report', async () => {
  await cp(new URL('../released/launch-1', import.meta.url), workplace.path('runs/loop'), { recursive: true });
  const [status, fetched] = [await workplace.run('status', '--json'), await workplace.run('fetch', '--json')];
  const peer = { state: 'finished', samples: 70 };
  expect(JSON.parse(status.stdout)).toMatchObject({ hasEnded: true, peers: [peer, peer] });
  expect([fetched.status, JSON.parse(fetched.stdout).fingerprint]).toEqual([0, '422ddbbdce772057']);
});
