import { afterEach, expect, test, vi } from 'vitest';
import type { Summary } from '../../runner/summary/summary.ts';
import { bestBackend, presentBackends } from '../support/backends.ts';
import { httpServers } from '../support/http-server.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const serve = httpServers();
afterEach(() => vi.unstubAllEnvs());

test('a native backend that is not there is asked for in vain, and the answer tells how to get it', async () => {
  vi.stubEnv('MURMUR_TENSORFLOW', workplace.path('nothing'));
  const ended = await workplace.run('run', 'small.mjs', '--backend', 'tensorflow-gpu');
  expect(ended.status).toBe(2);
  expect(ended.stderr).toMatch(/^murmur: backend tensorflow-gpu: .*; run: murmur setup tensorflow --gpu$/m);
});

test('a native backend is looked for where the package index is', async () => {
  const index = await serve((_, response) => response.end('<html></html>'));
  vi.stubEnv('MURMUR_TENSORFLOW', workplace.path('nothing'));
  vi.stubEnv('PIP_INDEX_URL', index);
  vi.stubEnv('NO_PROXY', '127.0.0.1');
  // A compiler is asked for first.
  vi.stubEnv('CXX', 'true');
  const ended = await workplace.run('setup', 'tensorflow');
  expect(ended.status).toBe(2);
  expect(ended.stderr).toContain(`${index}tensorflow-cpu/: no file tensorflow_cpu-`);
});

const tensorflow = presentBackends.find((name) => name.startsWith('tensorflow'));
test.skipIf(tensorflow === undefined)(
  'peers train on TensorFlow, and end with the same bits (skipped where nobody ran murmur setup tensorflow)',
  async () => {
    const ended = await workplace.run('run', 'small.mjs', '--json', '--backend', tensorflow!, '--set', 'control=null');
    expect(ended.status, ended.stderr).toBe(0);
    const summary: Summary = JSON.parse(ended.stdout);
    expect(summary).toMatchObject({ backend: tensorflow, converged: true, fingerprintsEqual: true });
  },
);

test('peers take the best backend that is there', async () => {
  const ended = await workplace.run('run', 'small.mjs', '--json', '--set', 'control=null');
  expect(ended.status, ended.stderr).toBe(0);
  expect(JSON.parse(ended.stdout)).toMatchObject({ backend: bestBackend, converged: true });
});
