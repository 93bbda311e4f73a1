import { join } from 'node:path';
import { located } from './located.ts';

interface NativeBuild {
  readonly packageName: string;
  /** Below the user's folder of TensorFlow, with a `node_modules` of its own. */
  readonly folder: string;
  /** What puts it there. */
  readonly setup: string;
}

/** TensorFlow's C library behind TensorFlow.js, in its two builds. */
export const nativeBuilds = {
  'tensorflow-gpu': {
    packageName: '@tensorflow/tfjs-node-gpu',
    folder: 'gpu',
    setup: 'murmur setup tensorflow --gpu',
  },
  tensorflow: { packageName: '@tensorflow/tfjs-node', folder: 'cpu', setup: 'murmur setup tensorflow' },
} as const satisfies Record<string, NativeBuild>;
export type NativeBackend = keyof typeof nativeBuilds;

/** Returns the entry files of a build: first one installed by npm, then one in the user's `folder`. Empty if it is not installed. */
export function locateBuild(name: NativeBackend, folder: string | null): string[] {
  const { packageName, folder: own } = nativeBuilds[name];
  const places = [import.meta.url, ...(folder === null ? [] : [join(folder, own, 'package.json')])];
  return places.flatMap((place) => located(packageName, place) ?? []);
}

/** Both packages register with TensorFlow.js under this name. */
export const NATIVE_ENGINE = 'tensorflow';

/**
 * What the library reads from the process's environment as it starts. To be set by the main thread: in a worker,
 * `process.env` is a copy that C does not see. Several peers share a machine, and dense layers are slower with two
 * threads than with one, so one each unless the user says otherwise; of its log only errors are let through. oneDNN's
 * convolutions are 1.6 times as fast, and taken unasked only on processors with AVX-512. GPU memory is allocated as needed;
 * by default the library reserves nearly all of it, which leaves none for another peer on the same GPU.
 */
export const nativeEnvironment = {
  TF_CPP_MIN_LOG_LEVEL: '2',
  TF_NUM_INTRAOP_THREADS: '1',
  TF_ENABLE_ONEDNN_OPTS: '1',
  TF_FORCE_GPU_ALLOW_GROWTH: 'true',
} as const;

/** Our own native kernels for this system and kind of processor, beside their source. */
export function nativeKernelsFile(): string {
  return `kernels-${process.platform}-${process.arch}.node`;
}
