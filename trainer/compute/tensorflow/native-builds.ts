import { createRequire } from 'node:module';
import { join } from 'node:path';
import { tryOrNull } from '../../../src/support/try-or-null.ts';

interface NativeBuild {
  readonly packageName: string;
  /** Subfolder of the user's TensorFlow directory. It has its own `node_modules`. */
  readonly folder: string;
  /** The command that installs this build. */
  readonly setup: string;
}

/** The GPU and CPU builds of the TensorFlow C library for TensorFlow.js. */
export const nativeBuilds = {
  'tensorflow-gpu': {
    packageName: '@tensorflow/tfjs-node-gpu',
    folder: 'gpu',
    setup: 'murmur setup tensorflow --gpu',
  },
  tensorflow: { packageName: '@tensorflow/tfjs-node', folder: 'cpu', setup: 'murmur setup tensorflow' },
} as const satisfies Record<string, NativeBuild>;
export type NativeBackend = keyof typeof nativeBuilds;

/**
 * Returns a build's entry files, first from the user's `folder` and then from npm, whose GPU build needs CUDA 11. Empty if
 * it is not installed.
 */
export function locateBuild(name: NativeBackend, folder: string | null): string[] {
  const { packageName, folder: own } = nativeBuilds[name];
  return locatePackage(packageName, folder && join(folder, own));
}

/** Returns a package's entry files: first the one that `murmur setup` has installed in `folder`, then that from npm. */
export function locatePackage(packageName: string, folder: string | null): string[] {
  const places = [...(folder === null ? [] : [join(folder, 'package.json')]), import.meta.url];
  return [...new Set(places.flatMap((place) => resolvePackage(packageName, place) ?? []))];
}

/** Returns a package's entry file as resolved from the module at `from`, or null if it is not installed. */
function resolvePackage(packageName: string, from: string): string | null {
  return tryOrNull(() => createRequire(from).resolve(packageName));
}

/** Both packages register with TensorFlow.js under this name. */
export const NATIVE_ENGINE = 'tensorflow';

/**
 * Default environment variables for the TensorFlow C library. Set them on the main thread, because a worker's
 * `process.env` is a copy that native code does not see.
 */
export const nativeEnvironment = {
  // Log only errors.
  TF_CPP_MIN_LOG_LEVEL: '2',
  // Several peers may share a machine, and dense layers are slower with two threads than with one.
  TF_NUM_INTRAOP_THREADS: '1',
  // oneDNN's convolutions are 1.6 times as fast, but are enabled by default only with AVX-512.
  TF_ENABLE_ONEDNN_OPTS: '1',
  // By default the library reserves nearly all GPU memory, which leaves none for another peer.
  TF_FORCE_GPU_ALLOW_GROWTH: 'true',
} as const;

/** Returns the file name of the native kernel addon for this platform and architecture. */
export function nativeKernelsFile(): string {
  return `kernels-${process.platform}-${process.arch}.node`;
}
