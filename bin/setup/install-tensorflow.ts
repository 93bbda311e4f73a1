import { createWriteStream } from 'node:fs';
import { mkdir, rm, rmdir } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { pipeline } from 'node:stream/promises';
import yauzl from 'yauzl';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { type FetchComponents, fetchFile, rootMessage } from '../../src/system/download.ts';
import { type NativeBackend, nativeBuilds } from '../../trainer/compute/tensorflow/native-builds.ts';
import { buildBinding, compiler } from './binding.ts';
import { FileDraft } from './file-draft.ts';
import { install, installPackages } from './installation.ts';
import { locate } from './package-index.ts';
import { runTool } from './tool.ts';
import { type Wheel, wheelsOf } from './wheels.ts';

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

export interface InstallComponents extends FetchComponents {
  readonly env: NodeJS.ProcessEnv;
  /** The operating system and architecture in Node's naming, such as `linux-x64`. */
  readonly platform: string;
  /** Returns the package index. Called only if a download is needed. */
  readonly indexUrl: () => Promise<URL>;
  readonly onProgress: (file: string, bytes: number, total: number) => void;
  readonly print: (line: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Installs a native backend under `root`, unless an intact installation exists. An interrupted download resumes on the
 * next call.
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
    for (const wheel of wheels) await download(components, wheel, join(downloads, wheel.name));
    print(`installing ${packageName} ${PACKAGE_VERSION}`);
    await installPackages(packages, draft, signal);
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

async function download(components: InstallComponents, wheel: Wheel, path: string): Promise<void> {
  const { fetch, signal } = components;
  const draft = await FileDraft.open(path);
  try {
    const whole = draft.received === wheel.bytes;
    const { url, headers } = whole
      ? { url: path, headers: {} }
      : await locate(fetch, await components.indexUrl(), wheel, signal);
    // The first two parts of a wheel's name are the project and the version.
    const name = wheel.name.split('-').slice(0, 2).join(' ');
    const onProgress = (_: string, bytes: number, total: number) => components.onProgress(name, bytes, total);
    const hint = 'try again, or set PIP_INDEX_URL to another package index';
    await fetchFile(components, wheel, url, draft, { headers, onProgress, signal, hint });
  } catch (error) {
    if (signal.aborted || isFailure(error)) throw error;
    const problem = `the download of ${wheel.name} was interrupted: ${rootMessage(error)}`;
    throw new MurmurError({
      code: 'BACKEND_UNAVAILABLE',
      backend: 'tensorflow',
      problem,
      hint: 'run the command again to resume',
    });
  } finally {
    await draft.close();
  }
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
