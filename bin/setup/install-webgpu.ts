import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { WEBGPU_FOLDER, webGpuPackages } from '../../trainer/compute/webgpu/adapter.ts';
import type { InstallComponents } from './install-tensorflow.ts';
import { install, installPackages } from './installation.ts';

/**
 * Installs the WebGPU backend under `root`, unless an intact installation exists. Throws BACKEND_UNAVAILABLE,
 * CONFIG_INVALID.
 */
export async function installWebGpu(
  components: Pick<InstallComponents, 'clock' | 'platform' | 'print' | 'signal'>,
  root: string,
): Promise<void> {
  const parts = Object.entries(webGpuPackages).map((pair) => pair.join('@'));
  await install(components, { root, folder: WEBGPU_FOLDER, parts }, async (draft) => {
    components.print(`installing ${parts.join(' and ')}`);
    await installPackages('webgpu', webGpuPackages, draft, components.signal);
    const binaries = join('node_modules', 'webgpu', 'dist');
    // The package contains binaries for all platforms, so delete the others.
    const own = components.platform.startsWith('darwin') ? 'darwin-universal' : components.platform;
    for (const each of await readdir(join(draft, binaries))) {
      if (each !== own) await rm(join(draft, binaries, each), { recursive: true });
    }
    return (await readdir(join(draft, binaries, own)).catch(() => [])).map((file) => join(binaries, own, file));
  });
}
