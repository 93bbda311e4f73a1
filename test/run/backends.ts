import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Lane } from './commands.ts';
import type { Suite } from './suites.ts';

/** Chromium brings a driver that emulates a GPU. */
const SWIFTSHADER = '/usr/lib/chromium/vk_swiftshader_icd.json';

const folderOf = (backend: string) => process.env['MURMUR_TENSORFLOW'] || resolve('.cache', backend);

/** A peer probes each installed backend in a process of its own, so only the backend's suite gets to see it. */
export const NO_BACKEND_ENV = { MURMUR_TENSORFLOW: resolve('.cache/no-backend') };

export const TENSORFLOW_ENV = { MURMUR_TENSORFLOW: folderOf('tensorflow') };

export const WEBGPU_ENV = {
  MURMUR_TENSORFLOW: folderOf('webgpu'),
  VK_ICD_FILENAMES: process.env['VK_ICD_FILENAMES'] ?? (existsSync(SWIFTSHADER) ? SWIFTSHADER : undefined),
};

/** Installs the backends that these suites need, with the commands that users run. */
export function backendInstallation(suites: readonly Suite[]): Lane {
  const setup = (backend: string, env: NodeJS.ProcessEnv) => ({
    name: `murmur setup ${backend}`,
    argv: [process.execPath, 'dist/bin/murmur.js', 'setup', backend],
    env,
  });
  return [
    ...(suites.includes('native') || suites.includes('registries') ? [setup('tensorflow', TENSORFLOW_ENV)] : []),
    ...(suites.includes('webgpu') || suites.includes('gpu') ? [setup('webgpu', WEBGPU_ENV)] : []),
  ];
}
