/** @module-tag slow */
import { existsSync } from 'node:fs';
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
  // The summary repeats the warning.
  expect(explanations).toHaveLength(2);
});

test('an unsupported GPU is named before the download, and a run warns that it uses the CPU', async () => {
  const script = "#!/bin/sh\necho 'NVIDIA GeForce RTX 5090, 12.0, 32607'\n";
  await writeFile(workplace.path('nvidia-smi'), script, { mode: 0o755 });
  vi.stubEnv('PATH', `${workplace.folder}${delimiter}${process.env['PATH']}`);
  vi.stubEnv('MURMUR_TENSORFLOW', workplace.path('none'));
  vi.stubEnv('CUDA_VISIBLE_DEVICES', undefined);

  const setup = await workplace.run('setup', 'tensorflow', '--gpu');
  expect(setup.stderr).toMatch(/RTX 5090 has compute capability 12.0.*murmur setup webgpu/s);
  expect(existsSync(workplace.path('none'))).toBe(false);

  const { stdout, stderr } = await workplace.run('run', 'small.mjs', '--peers', '1', '--set', 'control=null');
  expect(stdout + stderr).toMatch(/training on the CPU, because NVIDIA GeForce RTX 5090.*murmur setup webgpu/);
});
