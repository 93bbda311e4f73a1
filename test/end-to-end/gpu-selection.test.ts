/** @module-tag long */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { delimiter } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
afterEach(() => vi.unstubAllEnvs());

test('each process of a run sees one GPU, and trains on the next backend if the library crashes', async () => {
  const library = workplace.path('backends/gpu/node_modules/@tensorflow/tfjs-node-gpu');
  const log = workplace.path('seen.txt');
  await mkdir(library, { recursive: true });
  await writeFile(
    `${library}/index.js`,
    `const { CUDA_VISIBLE_DEVICES: gpu, TF_FORCE_GPU_ALLOW_GROWTH: growth } = process.env;
    require('node:fs').appendFileSync(${JSON.stringify(log)}, gpu + ' ' + growth + '\\n');
    process.kill(process.pid, 'SIGKILL');`,
  );
  const listing = 'GPU 0: Stand-in (UUID: GPU-aa)\nGPU 1: Stand-in (UUID: GPU-bb)';
  await writeFile(workplace.path('nvidia-smi'), `#!/bin/sh\necho '${listing}'\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${workplace.folder}${delimiter}${process.env['PATH']}`);
  vi.stubEnv('MURMUR_TENSORFLOW', workplace.path('backends'));
  vi.stubEnv('CUDA_VISIBLE_DEVICES', undefined);
  vi.stubEnv('TF_FORCE_GPU_ALLOW_GROWTH', undefined);

  const { status, stdout, stderr } = await workplace.run('run', 'small.mjs', '--peers', '2', '--set', 'control=null');

  expect(status, stderr).toBe(0);
  const seen = (await readFile(log, 'utf8')).trim().split('\n');
  expect(new Set(seen)).toEqual(new Set(['GPU-aa true', 'GPU-bb true']));
  const explanations = `${stdout}${stderr}`.match(
    /backend tensorflow-gpu failed a trial step \(it crashed with SIGKILL/g,
  );
  expect(explanations).toHaveLength(1);
});
