/** Builds the JavaScript of the Python package. python/hatch_build.py calls this without the rest of the build. */
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type BuildOptions, build, type Plugin } from 'esbuild';
import { bundledPackages, NOTICES_FILE, noticesOf, ONNX_SCHEMA, packageIn, WEBRTC_LIBRARIES } from './build-notices.ts';

export const PACKAGE = 'python/src/murmuration';
export const SIMD_ADDONS = ['avx2', 'avx512'].map((build) => `src/kernels/simd-${build}.node`);

/** Loads the optional native addon of WebRTC with `require`, so that it is needed only once WebRTC is used. */
export const optionalAddon: Plugin = {
  name: 'node-datachannel is optional',
  setup(builder) {
    builder.onResolve({ filter: /^node-datachannel/ }, ({ path, namespace }) =>
      namespace === 'optional' ? { path, external: true } : { path, namespace: 'optional' },
    );
    builder.onLoad({ filter: /./, namespace: 'optional' }, ({ path }) => ({
      contents: `module.exports = require('${path}');`,
    }));
  },
};

const SOURCE_FOLDERS = ['api', 'bin', 'loop', 'peer', 'protocols', 'runner', 'scenarios', 'src', 'trainer'];

/** See `BUILD` in src/version.ts. */
export function buildConstants(): Record<string, string> {
  const hash = createHash('sha256');
  for (const folder of SOURCE_FOLDERS.filter(existsSync)) {
    const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.ts'));
    for (const file of files.sort()) hash.update(readFileSync(join(folder, file)));
  }
  return { MURMUR_SOURCE_DIGEST: JSON.stringify(hash.digest('hex').slice(0, 12)) };
}

const BUNDLE_OPTIONS = {
  outdir: PACKAGE,
  bundle: true,
  platform: 'node',
  target: 'node26',
  external: ['msgpackr-extract', 'canvas', 'esbuild', 'tsx'],
  legalComments: 'eof',
  minifyWhitespace: true,
  minifySyntax: true,
  logLevel: 'warning',
  metafile: true,
} satisfies BuildOptions;

/** The bulk of the sidecar is a CommonJS module of its own, because only those go through the code cache. */
const SERVE_CLIENT = 'serve-client';
const separateServer: Plugin = {
  name: 'the sidecar requires its server',
  setup(builder) {
    builder.onLoad({ filter: /serve-client\.ts$/ }, () => ({ contents: `require('./${SERVE_CLIENT}.cjs');` }));
    builder.onResolve({ filter: /serve-client\.cjs$/ }, ({ path }) => ({ path, external: true }));
  },
};

/** Bundles each process of the Python package with all its dependencies. */
export async function bundleForPython(): Promise<void> {
  const builds = await Promise.all([
    build({
      ...BUNDLE_OPTIONS,
      entryPoints: {
        sidecar: 'loop/process/sidecar-process.ts',
        'pool-worker': 'loop/process/pool-worker.ts',
        'model-file': 'loop/process/model-file-process.ts',
        agent: 'runner/ssh/agent/main.ts',
        task: 'runner/scheduler/task/main.ts',
        murmur: 'bin/murmur-for-python.ts',
      },
      format: 'esm',
      outExtension: { '.js': '.mjs' },
      plugins: [optionalAddon, separateServer],
      define: buildConstants(),
      banner: {
        js: "import { createRequire as requireAt } from 'node:module';const require = requireAt(import.meta.url);",
      },
    }),
    build({
      ...BUNDLE_OPTIONS,
      entryPoints: [`loop/process/${SERVE_CLIENT}.ts`],
      format: 'cjs',
      outExtension: { '.js': '.cjs' },
      plugins: [optionalAddon],
      supported: { 'dynamic-import': false },
      define: { ...buildConstants(), 'import.meta.url': 'entryUrl' },
      banner: {
        js: `"use strict";const entryUrl = require('node:url').pathToFileURL(__dirname + '/sidecar.mjs').href;`,
      },
    }),
  ]);
  for (const addon of SIMD_ADDONS) {
    // Overwriting the file in place would crash a sidecar that has loaded it.
    rmSync(join(PACKAGE, basename(addon)), { force: true });
    cpSync(addon, join(PACKAGE, basename(addon)));
  }
  copyAddon();
  const copied = ['node-datachannel', 'detect-libc'].map((name) => join('node_modules', name)).filter(existsSync);
  const components = [
    ...bundledPackages(...builds.map(({ metafile }) => metafile)),
    ...copied.map(packageIn),
    ...WEBRTC_LIBRARIES,
    ONNX_SCHEMA,
  ];
  writeFileSync(join(PACKAGE, NOTICES_FILE), noticesOf(components));
}

/** Copies this platform's WebRTC addon next to the bundles. A wheel for another platform gets that one's instead. */
function copyAddon(): void {
  const target = join(PACKAGE, 'node_modules');
  mkdirSync(target, { recursive: true });
  const parts = ['package.json', 'LICENSE', 'dist/cjs'].map((part) => `node-datachannel/${part}`);
  for (const path of [...parts, '@node-datachannel', 'detect-libc']) {
    const source = join('node_modules', path);
    // Existing files are kept, because a running sidecar may have loaded the addon.
    if (existsSync(source)) cpSync(source, join(target, path), { recursive: true, force: false });
  }
}
