import { createRequire } from 'node:module';
import { nativeKernelsFile } from './tensorflow/native-builds.ts';

type Argument = Float32Array | Float64Array | Int32Array | Uint32Array | Uint8Array | number;
type Loop = (...given: never[]) => unknown;

/** The portable implementation of every native loop, by name. */
export const portableLoops = new Map<string, Loop>();

let compiled: Readonly<Partial<Record<string, Loop>>> | undefined;

/**
 * Wraps a hot loop that has a faster native equivalent with the same name in `kernels/loops.cc`. Both give identical
 * results, so the native one is used whenever it is compiled, on any thread and with any backend.
 */
export function nativeLoop<Given extends Argument[], Result>(
  name: string,
  portable: (...given: Given) => Result,
): (...given: Given) => Result {
  portableLoops.set(name, portable as unknown as Loop);
  let chosen: typeof portable | undefined;
  return (...given) => {
    chosen ??= (compiledLoops()[name] as typeof portable | undefined) ?? portable;
    return chosen(...given);
  };
}

/** Returns the native loops, or an empty object if the addon does not load. `murmur doctor` reports the reason. */
export function compiledLoops(): NonNullable<typeof compiled> {
  try {
    compiled ??= (loadAddon() as { loops?: typeof compiled }).loops ?? {};
  } catch {
    compiled = {};
  }
  return compiled;
}

/** Returns the exports of `kernels/addon.cc`. Throws if the addon is not compiled. */
export function loadAddon(): unknown {
  try {
    return createRequire(import.meta.url)(`./kernels/${nativeKernelsFile()}`);
  } catch (error) {
    const message = 'the native kernels are not compiled for this machine; run: murmur setup kernels';
    throw new Error(message, { cause: error });
  }
}
