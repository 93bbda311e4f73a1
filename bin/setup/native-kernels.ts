import { mkdtempDisposable, readdir, rename, stat } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { backendUnavailable } from '../../src/support/errors.ts';
import { nativeKernelsFile } from '../../trainer/compute/tensorflow/native-builds.ts';
import { compiler } from './binding.ts';
import { runTool } from './tool.ts';

/** For each instruction set: the SIMD lanes, the tile rows that fit into the registers, and the compiler flags. */
const instructionSets: Readonly<Record<string, { lanes: number; rows: number; flags: readonly string[] }>> = {
  avx512: {
    lanes: 16,
    rows: 12,
    flags: ['-mavx512f', '-mavx512vl', '-mavx512dq', '-mfma', '-mprefer-vector-width=512'],
  },
  avx2: { lanes: 8, rows: 6, flags: ['-mavx2', '-mfma'] },
  plain: { lanes: 4, rows: 6, flags: [] },
};

/** GCC would not fuse the multiply-adds of the smallest tiles, so results would depend on the thread count. */
const ALWAYS_FUSE = '--param=avoid-fma-max-bits=0';

/** Whether the compiled kernels exist and are at least as new as their sources. */
export async function hasNativeKernels(folder: string): Promise<boolean> {
  const changed = async (name: string) => (await stat(join(folder, name)).catch(() => null))?.mtimeMs ?? 0;
  const names = (await readdir(folder)).filter((name) => name.endsWith('.cc'));
  const sources = await Promise.all(names.map(changed));
  return (await changed(nativeKernelsFile())) >= Math.max(...sources);
}

/**
 * Compiles the native kernels for every instruction set of this machine's architecture. The result has no library
 * dependencies and works with every Node version.
 *
 * @param folder the folder with the sources, which also receives the result
 * @throws BACKEND_UNAVAILABLE
 */
export async function buildNativeKernels(folder: string, env: NodeJS.ProcessEnv, signal: AbortSignal): Promise<void> {
  const tool = { ...compiler(env), backend: 'native' as const };
  const { include_dir: headers } = createRequire(import.meta.url)('node-api-headers') as { include_dir: string };
  await using draft = await mkdtempDisposable(join(folder, '.draft-')).catch((error: NodeJS.ErrnoException) => {
    const problem = `cannot write into ${folder} (${error.code})`;
    const hint = 'run this as the user who installed murmuration';
    throw backendUnavailable('native', problem, hint);
  });
  const shared = [
    '-std=c++23',
    '-O3',
    '-fno-math-errno',
    '-fPIC',
    '-fvisibility=hidden',
    '-fno-exceptions',
    '-fno-rtti',
    `-I${headers}`,
  ];
  const compile = (...args: string[]) => runTool(tool, [...shared, ...args], folder, signal);
  const names = process.arch === 'x64' ? Object.keys(instructionSets) : ['plain'];
  const compiled = names.map(async (name) => {
    const { lanes, rows, flags } = instructionSets[name]!;
    const settings = [`-DKERNEL_SET=${name}`, `-DLANES=${lanes}`, `-DTILE_ROWS=${rows}`];
    const object = join(draft.path, `${name}.o`);
    await compile(...flags, ALWAYS_FUSE, ...settings, '-c', 'addon.cc', '-o', object);
    return object;
  });
  const objects = await Promise.all(compiled);
  const whole = join(draft.path, 'whole.node');
  const alone = process.platform === 'darwin' ? ['-undefined', 'dynamic_lookup'] : ['-nostdlib'];
  const ending = process.platform === 'darwin' ? [] : ['-lgcc'];
  await compile('-shared', '-s', ...alone, 'module.cc', ...objects, ...ending, '-o', whole);
  await rename(whole, join(folder, nativeKernelsFile()));
}
