import { expect, test } from 'vitest';
import { loadWebGpu } from '../../../../trainer/compute/webgpu/webgpu-backend.ts';
import { tensorflowFolder } from '../../../../trainer/machine/tensorflow-home.ts';
import { presentBackends } from '../../../support/backends.ts';

test('reports the setup command if it is not installed', () =>
  expect(loadWebGpu('/no/such/folder', true)).rejects.toMatchObject({
    code: 'BACKEND_UNAVAILABLE',
    failure: { backend: 'webgpu', problem: 'it is not installed', hint: 'run: murmur setup webgpu' },
  }));

test.runIf(presentBackends.includes('webgpu') && process.env['VK_ICD_FILENAMES']?.includes('swiftshader'))(
  'a software adapter is used only if the backend is forced',
  { tags: 'webgpu' },
  async () => {
    await loadWebGpu(tensorflowFolder(), true);
    await expect(loadWebGpu(tensorflowFolder(), false)).rejects.toMatchObject({
      failure: { problem: 'only a software adapter was found, not a GPU' },
    });
  },
);
