import { chmodSync, cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname, join, posix, relative, resolve, sep } from 'node:path';
import { build, type Plugin, transform } from 'esbuild';
import { VERSION } from '../src/version.ts';
import { bundledPackages, NOTICES_FILE, noticesOf, ONNX_SCHEMA, packageIn } from './build-notices.ts';
import { copyPackages } from './build-packages.ts';
import { buildConstants, bundleForPython, optionalAddon, PACKAGE, SIMD_ADDONS } from './build-python.ts';

const require = createRequire(import.meta.url);

/**
 * The build goes to a staging folder, because other processes may be running from `dist`. `tsc` has already written the
 * types there.
 */
const staging = 'node_modules/.cache/murmuration';
const made = join(staging, 'dist');
const kernels = 'trainer/compute/kernels';
const shared = 'shared';
/** Node prints the source line of an uncaught error, which would otherwise be a whole chunk. */
const LINE_LIMIT = 120;

/**
 * The modules that are executed or imported by file name. Everything else is bundled with its dependencies, because
 * Node takes longer to resolve a thousand small files than to run them.
 */
const entries = [
  'bin/murmur.ts',
  'trainer/learner/threads/learner-threads.ts',
  'trainer/learner/threads/start-thread.ts',
  'trainer/compute/probe-process.ts',
  'trainer/data/records/parquet-worker.ts',
  'loop/process/sidecar-process.ts',
  'loop/process/pool-worker.ts',
  'api/index.ts',
  'api/swarm.ts',
  'test/campaign/main.ts',
  'test/contract/compute-on-webgpu.ts',
  'test/contract/gradient-worker.ts',
  'test/soak/main.ts',
  'test/soak/soak-loop.ts',
  'trainer/simulator/remote-trainers.ts',
  'trainer/simulator/start-thread.ts',
  'trainer/compare/start-thread.ts',
  ...readdirSync('scenarios').flatMap((name) => (name.endsWith('.ts') ? `scenarios/${name}` : [])),
];

/** With `--benchmarks`, these are bundled too, so that they measure the code as users run it. */
const benchmarkEntries = [
  'benchmarks/main.ts',
  ...['controller', 'lookahead', 'poison'].map((name) => `benchmarks/studies/${name}.ts`),
];

/** Packages that stay unbundled. npm installs `esbuild` and `tsx`, and `copyPackages` supplies the others. */
const separate = ['esbuild', 'msgpackr', 'node-api-headers', 'tsx', '@cornerstonejs/*'];

/** Rewrites `import.meta.url` to the module's own path under `dist`, whichever chunk its code ends up in. */
const placed: Plugin = {
  name: 'preserve module URLs',
  setup(builder) {
    const root = resolve('.');
    builder.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const text = await readFile(path, 'utf8');
      const place = urlPath(relative(root, path)).replace(/ts$/, 'js');
      return { contents: text.replaceAll('import.meta.url', `urlOfModule('${place}')`), loader: 'ts' };
    });
  },
};

/**
 * Keeps one shared copy of TensorFlow.js and lists its exports statically. Node would take half a second to detect the
 * exports of this CommonJS package on import.
 */
const tensorFlow: Plugin = {
  name: 'TensorFlow.js is required',
  setup(builder) {
    builder.onResolve({ filter: /^@tensorflow\// }, ({ path, kind }) =>
      kind === 'require-call' ? { path, external: true } : { path, namespace: 'tensorflow' },
    );
    builder.onLoad({ filter: /./, namespace: 'tensorflow' }, ({ path }) => ({
      contents: `export const { ${Object.keys(require(path)).join(', ')} } = require('${path}');`,
    }));
  },
};

/** Keeps the rest of package.json out of the bundles. */
const versionOnly: Plugin = {
  name: 'only the version of package.json',
  setup(builder) {
    builder.onLoad({ filter: /package\.json$/ }, ({ path }) =>
      path === resolve('package.json') ? { contents: JSON.stringify({ version: VERSION }), loader: 'json' } : undefined,
    );
  },
};

/** Returns the definition of `urlOfModule` for an output file. See `placed`. */
function places(path: string, text: string): string {
  if (!text.includes('urlOfModule')) return '';
  const root = urlPath(relative(dirname(path), resolve(made))) || '.';
  return `const urlOfModule = (place) => new URL(\`${root}/\${place}\`, import.meta.url).href;\n`;
}

/** Rewrites imports of shared chunks to `require` calls, because `import` would parse each chunk for its exports. */
function requiring(text: string): string {
  const file = /"((?:\.\.?\/)+(?:shared\/)?\w+)\.js"/.source;
  return text
    .replaceAll(new RegExp(`\\bimport{([^}]*)}from${file}`, 'g'), (_, names: string, path: string) => {
      return `const {${names.replaceAll(' as ', ':')}}=require("${path}.cjs")`;
    })
    .replaceAll(new RegExp(`\\bimport${file}`, 'g'), 'require("$1.cjs")')
    .replaceAll(new RegExp(`\\bimport\\(${file}\\)`, 'g'), 'Promise.resolve().then(() => require("$1.cjs"))');
}

/** Entry points remain ES modules. */
function entryCode(text: string): string {
  return `import { createRequire as requireAt } from 'node:module';\nconst require = requireAt(import.meta.url);\n${requiring(text)}`;
}

/**
 * Converts a shared chunk to CommonJS, which the code cache can hold. Only user scripts are still loaded with `import()`.
 * Exports are plain properties: esbuild's getters make reading a constant in a loop a hundred times slower.
 */
async function sharedCode(text: string): Promise<string> {
  const [all = '', names = ''] = /export{([^}]*)};?\s*$/.exec(text) ?? [];
  requireConstant(text, names);
  const exported = names.replaceAll(/([\w$]+) as ([\w$]+)/g, '$2:$1');
  const { code } = await transform(
    `${requiring(text.slice(0, text.length - all.length))}\nmodule.exports={${exported}};`,
    {
      format: 'cjs',
      platform: 'node',
      target: 'node26',
      minifyWhitespace: true,
      lineLimit: LINE_LIMIT,
      define: { 'import.meta.url': 'ownUrl' },
      logOverride: { 'commonjs-variable-in-esm': 'silent' },
    },
  );
  const ownUrl = code.includes('ownUrl') ? `const ownUrl=require("node:url").pathToFileURL(__filename).href;` : '';
  return ownUrl + code;
}

/** Throws if an export is reassigned, because `require` copies the value once. */
function requireConstant(text: string, names: string): void {
  for (const [name] of names.matchAll(/[\w$]+(?= as |,|$)/g)) {
    // An ES module that some package loads with `require` assigns its exports only when this function is called.
    if (name.startsWith('init_'))
      throw new Error(`${name} assigns a chunk's exports late: add its package to \`separate\``);
    // A string in capitals is an error's class field, such as `code="ERR_TIMEOUT"`.
    const sign = /(?:=(?![=>]|"[A-Z_]+")|\+\+|--|(?:[-+*/%|&^]|<<|>>|\?\?|\|\||&&)=)/.source;
    const changes = text.match(new RegExp(`(?<![\\w$.#])${name.replaceAll('$', '\\$')}${sign}`, 'g')) ?? [];
    if (changes.length > 1) throw new Error(`${name} is exported and reassigned: export a function that returns it`);
  }
}

function urlPath(path: string): string {
  return path.split(sep).join(posix.sep);
}

const { outputFiles, metafile } = await build({
  entryPoints: process.argv.includes('--benchmarks') ? [...entries, ...benchmarkEntries] : entries,
  outbase: '.',
  outdir: made,
  bundle: true,
  splitting: true,
  chunkNames: `${shared}/[hash]`,
  format: 'esm',
  platform: 'node',
  target: 'node26',
  external: separate,
  // The built-in scenarios import the package by its name, so that their copies run anywhere.
  // `weald` is libp2p's port of `debug`, which would `require` an ES module.
  alias: { murmuration: './api/index.ts', debug: 'weald' },
  plugins: [placed, versionOnly, tensorFlow, optionalAddon],
  define: buildConstants(),
  legalComments: 'none',
  // Smaller files load faster. Identifiers are kept so that profiles stay readable.
  minifyWhitespace: true,
  minifySyntax: true,
  logLevel: 'warning',
  metafile: true,
  write: false,
});
for (const { entryPoint } of Object.values(metafile.outputs)) {
  // For a CommonJS package, `import()` would expose only `default`.
  if (entryPoint?.startsWith('node_modules/')) {
    throw new Error(`${entryPoint} is loaded by import(): import it statically from a module of this package`);
  }
}
for (const { path, text } of outputFiles) {
  mkdirSync(dirname(path), { recursive: true });
  const [first = ''] = /^#!.*\n/.exec(text) ?? [];
  const code = places(path, text) + text.slice(first.length);
  if (dirname(path) === resolve(made, shared)) writeFileSync(path.replace(/js$/, 'cjs'), await sharedCode(code));
  else writeFileSync(path, first + entryCode(code));
}
cpSync(kernels, join(made, kernels), { recursive: true, preserveTimestamps: true });
for (const addon of SIMD_ADDONS) cpSync(addon, join(made, addon));
const copied = copyPackages(made).map(packageIn);
writeFileSync(join(made, NOTICES_FILE), noticesOf([...bundledPackages(metafile), ...copied, ONNX_SCHEMA]));
await bundleForPython();
cpSync(join(PACKAGE, 'agent.mjs'), join(made, 'runner/ssh/agent.mjs'));
cpSync(join(PACKAGE, 'task.mjs'), join(made, 'runner/scheduler/task.mjs'));
chmodSync(join(made, 'bin/murmur.js'), 0o755);
if (existsSync('dist')) renameSync('dist', join(staging, 'former'));
renameSync(made, 'dist');
rmSync(staging, { recursive: true, force: true });
