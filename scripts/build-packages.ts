/** Copies the packages that cannot be bundled into the build. See "The package" in DECISIONS.md. */
import { copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { dirname, join, posix, sep } from 'node:path';

const TYPES = /\.d\.ts$/;
const TENSORFLOW = /^dist\/[^/]*(\.node\.js|\.wasm|\.worker\.js)$|(?<!_test)\.d\.ts$/;

/** The files that are needed of each package, besides its manifest and its license. */
const COPIED_PACKAGES: Readonly<Record<string, RegExp>> = {
  // These are loaded at run time, because they read files next to their code.
  '@cornerstonejs/codec-libjpeg-turbo-8bit': /wasm_decode\.(js|wasm)$/,
  '@jsquash/webp': /dec\.wasm$/,
  '@tensorflow/tfjs-backend-cpu': TENSORFLOW,
  '@tensorflow/tfjs-backend-wasm': TENSORFLOW,
  '@tensorflow/tfjs-core': TENSORFLOW,
  '@tensorflow/tfjs-layers': TENSORFLOW,
  msgpackr: /^([^/]*\.js|dist\/node\.cjs)$/,
  'node-api-headers': /\.(js|h)$/,
  seedrandom: /^(lib\/)?[^/.]*\.js$/,
  // The declarations of the public API refer to these types.
  '@observablehq/plot': TYPES,
  '@webgpu/types': TYPES,
  'p-limit': TYPES,
  zod: /\.d\.c?ts$/,
};

/** Copies the packages to a `node_modules` folder in `build`. Returns the folders that they came from. */
export function copyPackages(build: string): string[] {
  return Object.entries(COPIED_PACKAGES).map(([name, needed]) => {
    const folder = join('node_modules', name);
    for (const file of readdirSync(folder, { recursive: true, encoding: 'utf8' })) {
      if (!needed.test(file.replaceAll(sep, posix.sep)) && !/^(package\.json|LICENSE.*)$/i.test(file)) continue;
      const target = join(build, folder, file);
      mkdirSync(dirname(target), { recursive: true });
      copyFileSync(join(folder, file), target);
    }
    return folder;
  });
}
