import { createWriteStream } from 'node:fs';
import { mkdir, rm, rmdir } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import yauzl from 'yauzl';
import type { Clock } from '../../src/system/clock.ts';
import { type NativeBackend, nativeBuilds } from '../../trainer/compute/tensorflow/native-builds.ts';
import { buildBinding, compiler } from './binding.ts';
import { install, installPackages } from './installation.ts';
import { runTool } from './tool.ts';
import { downloadWheel, wheelsOf } from './wheels.ts';

/** The files needed from the wheels: TensorFlow's C library, its headers and dependencies, and the CUDA libraries. */
const wanted = [
  /^tensorflow\/libtensorflow_(cc|framework)\.so\.2$/,
  /^tensorflow\/include\/(tensorflow\/|xla\/)?(c|tsl|core\/platform)\/.*\.h$/,
  /^tensorflow\.libs\/.*\.so/,
  /^nvidia\/[^/]+\/(lib|bin|nvvm)\/.*[^/]$/,
];

/** The latest release. The patch in binding.ts depends on its source code. */
const PACKAGE_VERSION = '4.22.0';
const NAPI_HEADERS = 'node-api-headers';
const NAPI_HEADERS_VERSION = '1.9.0';

export interface InstallComponents {
  readonly clock: Clock;
  readonly env: NodeJS.ProcessEnv;
  /** The operating system and architecture in Node's naming, such as `linux-x64`. */
  readonly platform: string;
  readonly print: (line: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Installs a native backend under `root`, unless an intact installation exists. The next call reuses the wheels that an
 * interrupted one has downloaded.
 *
 * @throws BACKEND_UNAVAILABLE, DATA_CORRUPT, CONFIG_INVALID
 */
export async function installTensorFlow(
  components: InstallComponents,
  backend: NativeBackend,
  root: string,
): Promise<void> {
  const { print, signal } = components;
  const { packageName, folder } = nativeBuilds[backend];
  const wheels = wheelsOf(backend, components.platform);
  const packages = { [packageName]: PACKAGE_VERSION, [NAPI_HEADERS]: NAPI_HEADERS_VERSION };
  const parts = [...Object.entries(packages).map((pair) => pair.join('@')), ...wheels.map(({ name }) => name)];
  await install(components, { root, folder, parts }, async (draft) => {
    const tool = compiler(components.env);
    // Check the compiler before the long download.
    await runTool(tool, ['--version'], root, signal);
    const downloads = join(root, 'downloads');
    for (const wheel of wheels) await downloadWheel(components, wheel, downloads);
    print(`installing ${packageName} ${PACKAGE_VERSION}`);
    await installPackages('tensorflow', packages, draft, signal);
    const packageFolder = join(draft, 'node_modules', packageName);
    print('unpacking');
    const files: string[] = [];
    for (const { name } of wheels) files.push(...(await unpack(join(downloads, name), join(packageFolder, 'deps'))));
    print('compiling');
    const headers = join(draft, 'node_modules', NAPI_HEADERS, 'include');
    const binding = await buildBinding(packageFolder, headers, tool, signal);
    for (const { name } of wheels) await rm(join(downloads, name), { force: true });
    // This fails harmlessly if another setup still has files in the folder.
    await rmdir(downloads).catch(() => {});
    const libraries = files.filter((file) => !file.endsWith('.h')).map((file) => join('deps', file));
    return [binding, ...libraries].map((file) => relative(draft, join(packageFolder, file)));
  });
}

/** Extracts the needed files from a wheel whose checksum has been verified, and returns their paths. */
export async function unpack(file: string, folder: string): Promise<string[]> {
  const unpacked: string[] = [];
  // yauzl rejects entry names that would escape the folder.
  const zip = await yauzl.openPromise(file, { autoClose: false });
  try {
    for await (const entry of zip.eachEntry()) {
      if (!wanted.some((pattern) => pattern.test(entry.fileName))) continue;
      const path = join(folder, entry.fileName);
      await mkdir(dirname(path), { recursive: true });
      // In archives created on Unix, the upper 16 bits hold the file mode.
      const mode = (entry.externalFileAttributes >>> 16) & 0o777;
      await pipeline(await zip.openReadStreamPromise(entry), createWriteStream(path, { mode: mode || 0o644 }));
      unpacked.push(entry.fileName);
    }
  } finally {
    zip.close();
  }
  return unpacked;
}
