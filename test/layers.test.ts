import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';

const root = fileURLToPath(new URL('..', import.meta.url));
/** Each room imports only itself and the rooms before it. */
const layers = ['src', 'protocols', 'peer', 'runner', 'trainer', 'loop', 'api', 'scenarios', 'bin'];
/** The same rule inside `peer/`. */
const peerLayers = [
  'events',
  'membership',
  'data',
  'checkpoint',
  'accumulator',
  'progress',
  'feeds',
  'catch-up',
  'exchange',
  'planner',
  'forwarding',
  'engine',
  'sync',
  'strategies',
  'learner',
];
/** And inside `runner/`. */
const runnerLayers = ['events', 'local', 'keys', 'results', 'simulator', 'compare', 'launch', 'ssh', 'scheduler'];
/** And inside `trainer/`. */
const trainerLayers = [
  'manifest.ts',
  'upgrade-manifest.ts',
  'optimizers',
  'models',
  'tasks',
  'data',
  'compute',
  'formats',
  'machine',
  'compression',
  'inference',
  'learner',
  'resolver',
  'results',
  'simulator',
  'run',
  'compare',
];
/** And inside `loop/`. */
const loopLayers = ['sidecar', 'process', 'client', 'script', 'results', 'distributed', 'simulator', 'run', 'compare'];

/** Files that nothing imports: the commands, the packages' entry points, and the scenarios that are run by name. */
const entries = (path: string) =>
  [
    'bin/murmur.ts',
    'bin/murmur-for-python.ts',
    'loop/process/pool-worker.ts',
    'trainer/data/records/parquet-worker.ts',
    'loop/process/serve-client.ts',
    'runner/ssh/agent/main.ts',
    'runner/scheduler/task/main.ts',
    'loop/process/model-file-process.ts',
    'api/index.ts',
    'api/swarm.ts',
  ].includes(path) || dirname(path) === 'scenarios';

interface Source {
  readonly path: string;
  /** Comments and texts left out, so that what is found in it is code. */
  readonly code: string;
  /** Paths of ours, and names of modules of others. */
  readonly imports: readonly string[];
  readonly exports: boolean;
}

function readSource(path: string): Source {
  const text = readFileSync(join(root, path), 'utf8');
  const bare = text.replace(/\/\*[\s\S]*?\*\//g, '').replace(/(^|[^:'"`])\/\/.*$/gm, '$1');
  const named = (pattern: RegExp) => [...bare.matchAll(pattern)].map((match) => resolved(path, match[1]!));
  // A thread's body is named by URL, as the file that it is compiled to.
  const threads = named(/new URL\(\s*'(\.[^']+)\.js',\s*import\.meta\.url/g).map((body) => `${body}.ts`);
  const statements = named(/^(?:import|export)\s(?:[^'";]*?\sfrom\s)?\s*'([^']+)'/gm);
  const later = named(/\bimport\(\s*'([^']+)'\s*\)/g);
  return {
    path,
    code: bare.replace(/'(?:[^'\\\n]|\\.)*'/g, "''"),
    imports: [...statements, ...later, ...threads],
    exports: /^export\s/m.test(bare),
  };
}

function resolved(path: string, name: string): string {
  return name.startsWith('.') ? normalize(join(dirname(path), name)) : name;
}

const pathsIn = (folder: string) =>
  readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.ts'))
    .map((path) => join(folder, path))
    .sort();

const sources = layers.flatMap(pathsIn).map(readSource);
const tests = ['test', 'benchmarks'].flatMap(pathsIn).map(readSource);
const layerOf = (path: string) => layers.indexOf(path.split('/')[0]!);

describe('layers', () => {
  test('are read: every import leads to a file or a module', () => {
    expect(sources.length).toBeGreaterThan(100);
    const known = new Set([...sources, ...tests].map(({ path }) => path));
    const lost = [...sources, ...tests].flatMap(({ path, imports }) =>
      imports
        .filter((name) => name.endsWith('.ts') && !name.startsWith('dist/') && !known.has(name))
        .map((name) => `${path}: ${name}`),
    );
    expect(lost).toEqual([]);
  });

  test(`import only what is below them: ${layers.join(' <- ')}`, () => {
    const upward = sources.flatMap(({ path, imports }) =>
      imports
        .filter((name) => name.endsWith('.ts') && (layerOf(name) < 0 || layerOf(name) > layerOf(path)))
        .map((name) => `${path} imports ${name}`),
    );
    expect(upward).toEqual([]);
  });

  test('keep the own loop from importing the built-in trainer', () => {
    const crossing = sources.filter(
      ({ path, imports }) => path.startsWith('loop/') && imports.some((name) => name.startsWith('trainer/')),
    );
    expect(crossing.map(({ path }) => path)).toEqual([]);
  });

  test('keep only scenarios in scenarios/', () => {
    const others = sources.filter(
      ({ path, code }) => path.startsWith('scenarios/') && !code.includes('export default defineScenario('),
    );
    expect(others.map(({ path }) => path)).toEqual([]);
  });

  test.each([
    ['peer/', peerLayers],
    ['runner/', runnerLayers],
    ['trainer/', trainerLayers],
    ['loop/', loopLayers],
  ])('inside %s import one way', (folder, order) => {
    const rank = (path: string) => order.indexOf(path.split('/')[1]!);
    const inside = sources.filter(({ path }) => path.startsWith(folder));
    expect(inside.filter(({ path }) => rank(path) < 0).map(({ path }) => path)).toEqual([]);
    const upward = inside.flatMap(({ path, imports }) =>
      imports
        .filter((name) => name.startsWith(folder) && rank(name) > rank(path))
        .map((name) => `${path} imports ${name}`),
    );
    expect(upward).toEqual([]);
  });

  test('keep results and launches from asking which workload they have, apart from the agent', () => {
    const shared = sources.filter(({ path }) =>
      /^(runner\/(results|launch(?!\/host|\/find-node)|ssh(?!\/agent))|bin\/launch)\//.test(path),
    );
    expect(shared.length).toBeGreaterThan(50);
    const question =
      /\/manifest\.ts'|\b(isScript|isTrainer|isOwnLoop)\b|[=!]== '(script|trainer)'|case '(script|trainer)'/;
    const asking = shared.filter(({ path }) => question.test(readFileSync(join(root, path), 'utf8')));
    expect(asking.map(({ path }) => path)).toEqual([]);
  });

  test.each([
    'peer/engine/engine.ts',
    'loop/process/sidecar-process.ts',
    'loop/process/pool-worker.ts',
    'loop/process/model-file-process.ts',
    'api/swarm.ts',
  ])('keep the built-in trainer and TensorFlow.js out of %s, even as types', (entry) => {
    const byPath = new Map(sources.map((source) => [source.path, source]));
    const reached = new Set([entry]);
    for (const path of reached) for (const name of byPath.get(path)?.imports ?? []) reached.add(name);
    expect(reached).toContain('src/support/errors.ts');
    expect([...reached].filter((name) => /^@tensorflow|(^|\/)trainer\//.test(name))).toEqual([]);
  });

  test('let only peer/accumulator/vectors touch the residual, the values of the sum and the handed-out weights', () => {
    const accesses = [
      /\.(residual|handedOut)\b/,
      /\b(residual|handedOut)\b[^;(){}]*\}(: (Accumulator|VectorViews)| = \S*(accumulator|vectors))/,
      /\baccumulator: \{/,
      /\bsum\.(values|snapshot)\b|[aA]ccumulator!?\.sum\b(?!\.)|\baccumulator\.state\(/,
    ];
    const users = sources.filter(({ code }) => /accumulator|VectorViews|ReplicaWeights/i.test(code));
    const touching = users.filter(({ code }) => accesses.some((access) => access.test(code)));
    expect(touching.length).toBeGreaterThan(5);
    expect(touching.map(({ path }) => path).filter((path) => dirname(path) !== 'peer/accumulator/vectors')).toEqual([]);
  });

  test('let only the strategy registry import a baseline', () => {
    const importers = sources.filter(
      ({ path, imports }) =>
        !path.startsWith('peer/strategies/baselines/') &&
        imports.some((name) => name.startsWith('peer/strategies/baselines/')),
    );
    expect(importers.map(({ path }) => path)).toEqual(['peer/strategies/registry.ts']);
  });

  test('leave benchmarks, campaigns and studies out of the package', () => {
    const { files } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { files: string[] };
    expect(files).toEqual(expect.arrayContaining(['!dist/test', '!dist/benchmarks']));
  });

  test('have no import cycles', () => {
    const byPath = new Map(sources.map((source) => [source.path, source]));
    const circles: string[] = [];
    const state = new Map<string, 'open' | 'done'>();
    const visit = (path: string, way: readonly string[]) => {
      if (state.get(path) === 'open') circles.push([...way.slice(way.indexOf(path)), path].join(' -> '));
      if (state.has(path)) return;
      state.set(path, 'open');
      for (const name of byPath.get(path)?.imports ?? []) {
        if (name.endsWith('.ts')) visit(name, [...way, path]);
      }
      state.set(path, 'done');
    };
    for (const { path } of sources) visit(path, []);
    expect(circles).toEqual([]);
  });
});

describe('the code in src, apart from src/system, and the math of the trainer are pure', () => {
  const pure = sources.filter(({ path }) =>
    /^(src\/(?!system)|trainer\/(?!learner|machine|resolver|run|compare|results|simulator))/.test(path),
  );
  const importersOf = (...names: string[]) =>
    pure.filter(({ imports }) => imports.some((name) => names.includes(name))).map(({ path }) => path);

  test('it opens no sockets, threads or files', () => {
    expect(importersOf('node:net', 'node:tls', 'node:http', 'node:https', 'node:dgram', 'node:child_process')).toEqual(
      [],
    );
    expect(importersOf('node:worker_threads', 'node:cluster')).toEqual([]);
    expect(importersOf('node:fs', 'node:fs/promises')).toEqual([]);
  });

  test.each([
    ['Date.now', /\bDate\.now\b|\bnew Date\(\)/],
    ['Math.random', /\bMath\.random\b/],
    ['performance.now', /\bperformance\b/],
    ['setTimeout', /\bset(?:Timeout|Interval)\b/],
    ['randomBytes', /\brandom(?:Bytes|UUID|Int|FillSync)\b|\bgetRandomValues\b/],
    ['process', /\bprocess\.(?:env|argv|exit|hrtime)\b/],
  ])('it has no %s of its own', (_name, pattern) => {
    const users = pure.filter(({ code }) => pattern.test(code));
    expect(users.map(({ path }) => path)).toEqual([]);
  });
});

describe('files', () => {
  test('are all in use: each exports something that another one imports, its own test not counted', () => {
    const imported = new Map<string, string[]>();
    for (const { path, imports } of [...sources, ...tests]) {
      for (const name of imports) imported.set(name, [...(imported.get(name) ?? []), path]);
    }
    const unused = sources.filter(({ path }) => {
      const ownTest = join('test', path.replace(/\.ts$/, '.test.ts'));
      return !entries(path) && !(imported.get(path) ?? []).some((importer) => importer !== ownTest);
    });
    expect(unused.map(({ path }) => path)).toEqual([]);
    // The body of a thread or child process answers messages rather than imports.
    const silent = sources.filter(
      ({ path, exports }) => !exports && !entries(path) && !/-(thread|process)\.ts$/.test(path),
    );
    expect(silent.map(({ path }) => path)).toEqual(['src/system/no-debugger.ts']);
  });
});
