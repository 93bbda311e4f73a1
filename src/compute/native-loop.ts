import { createRequire } from 'node:module';
import { nativeKernelsFile } from './native-builds.ts';

type Argument = Float32Array | Float64Array | Int32Array | Uint32Array | Uint8Array | number;
type Loop = (...given: never[]) => unknown;

/** All such loops as JavaScript has them, by name. */
export const portableLoops = new Map<string, Loop>();

let compiled: Readonly<Partial<Record<string, Loop>>> | undefined;

/**
 * A loop over all parameters, of which `kernels/loops.cc` has a twin that is several times as fast. Both give the same bits. So the twin is
 * taken wherever it is compiled, on any thread and with any backend.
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

/** None where the kernels do not load; `murmur doctor` tells why. */
export function compiledLoops(): NonNullable<typeof compiled> {
  try {
    compiled ??= (loadAddon() as { loops?: typeof compiled }).loops ?? {};
  } catch {
    compiled = {};
  }
  return compiled;
}

/** What `kernels/addon.cc` exports. Throws where it is not compiled. */
export function loadAddon(): unknown {
  try {
    return createRequire(import.meta.url)(`./kernels/${nativeKernelsFile()}`);
  } catch (error) {
    throw new Error('its kernels are not compiled for this machine; run: murmur setup kernels', { cause: error });
  }
}
