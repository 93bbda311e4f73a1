/** @module-tag slow */
import { afterEach, expect, test, vi } from 'vitest';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { bestBackend, needing, tensorflow } from '../support/backends.ts';
import { httpServers } from '../support/http-server.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const serve = httpServers();
afterEach(() => vi.unstubAllEnvs());

test('requesting a native backend that is not installed fails with the command to install it', async () => {
  vi.stubEnv('MURMUR_TENSORFLOW', workplace.path('nothing'));
  const ended = await workplace.run('run', 'small.mjs', '--backend', 'tensorflow-gpu');
  expect(ended.status).toBe(2);
  expect(ended.stderr).toMatch(/^murmur: backend tensorflow-gpu: .*; run: murmur setup tensorflow --gpu$/m);
});

test('murmur setup uses the configured package index', { tags: ['python'] }, async () => {
  const requests: string[] = [];
  const index = await serve(({ url }, response) => {
    requests.push(url!);
    response.writeHead(404).end();
  });
  vi.stubEnv('PIP_CONFIG_FILE', '/dev/null');
  vi.stubEnv('MURMUR_TENSORFLOW', workplace.path('nothing'));
  vi.stubEnv('PIP_INDEX_URL', index);
  vi.stubEnv('NO_PROXY', '127.0.0.1');
  // Setup checks for a compiler first.
  vi.stubEnv('CXX', 'true');
  const ended = await workplace.run('setup', 'tensorflow');
  expect(ended.status).toBe(2);
  expect(requests).toEqual(['/tensorflow-cpu/']);
  expect(ended.stderr).toMatch(/No matching distribution.*PIP_INDEX_URL.*copy tensorflow_cpu-.*whl/);
});

test('peers train on TensorFlow and finish with identical weights', needing(tensorflow), async () => {
  const ended = await workplace.run('run', 'small.mjs', '--json', '--backend', tensorflow, '--set', 'control=null');
  expect(ended.status, ended.stderr).toBe(0);
  const summary: Summary = JSON.parse(ended.stdout);
  expect(summary).toMatchObject({ backend: tensorflow, converged: true, fingerprintsEqual: true });
});

test('peers select the best available backend', needing(tensorflow), async () => {
  const ended = await workplace.run('run', 'small.mjs', '--json', '--set', 'control=null');
  expect(ended.status, ended.stderr).toBe(0);
  expect(JSON.parse(ended.stdout)).toMatchObject({ backend: bestBackend, converged: true });
});
