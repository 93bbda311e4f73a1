import { type ExecFileOptions, execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { shellOf } from '../support/container-file.ts';

const checkout = fileURLToPath(new URL('../..', import.meta.url));
const MAX_UNPACKED_BYTES = 50e6;
/** Packing and installing is slow on a busy machine. */
const TIMEOUT_MS = 1_200_000;

/** A command that hangs is killed before the test times out, so that the failure names it and shows its output. */
const run = (command: string, args: string[], options: ExecFileOptions) =>
  promisify(execFile)(command, args, { ...options, encoding: 'utf8', timeout: TIMEOUT_MS / 2, killSignal: 'SIGKILL' });

interface Archive {
  readonly unpackedSize: number;
  readonly files: readonly { readonly path: string }[];
}

interface Lock {
  readonly packages: Readonly<Record<string, { readonly version: string; readonly resolved?: string }>>;
}

let folder: string;
let lock: Lock;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-package-'));
  lock = JSON.parse(await readFile(join(checkout, 'package-lock.json'), 'utf8'));
});

afterAll(() => rm(folder, { recursive: true }));

test('the locked packages support this version of Node and are not tied to one registry', async () => {
  const clone = join(folder, 'clone');
  await mkdir(clone);
  for (const name of ['package.json', 'package-lock.json', '.npmrc']) await cp(join(checkout, name), join(clone, name));
  await run('npm', ['ci', '--dry-run', '--engine-strict', '--offline', '--ignore-scripts'], { cwd: clone });
  expect(Object.values(lock.packages).filter(({ resolved }) => resolved !== undefined)).toEqual([]);
});

test('npm installs only pinned dependencies with the package', async () => {
  const { dependencies } = JSON.parse(await readFile(join(checkout, 'package.json'), 'utf8'));
  for (const [name, version] of Object.entries(dependencies))
    expect(version).toBe(lock.packages[`node_modules/${name}`]!.version);
});

test('a container installs the tested dependency versions from the packed package, and runs it', {
  tags: 'registries',
  timeout: TIMEOUT_MS,
}, async () => {
  const pack = ['pack', '--json', '--ignore-scripts', '--pack-destination', folder];
  const [archive] = Object.values<Archive>(
    JSON.parse((await run('npm', pack, { cwd: checkout, maxBuffer: 1e8 })).stdout),
  );
  expect(archive!.unpackedSize).toBeLessThan(MAX_UNPACKED_BYTES);
  expect(archive!.files.filter(({ path }) => path.endsWith('.map'))).toEqual([]);
  const root = join(folder, 'root');
  await mkdir(join(root, 'tmp'), { recursive: true });
  // By default, npm waits five minutes for a stalled request before it tries again.
  const env = { ...process.env, npm_config_prefer_offline: 'true', npm_config_fetch_timeout: '60000' };
  const { stderr } = await run('sh', ['-ec', shellOf('installed', root)], { cwd: folder, env });
  expect(stderr).not.toContain('EBADENGINE');
  const place = join(root, 'opt', 'murmuration', 'lib');
  const packed = await readdir(join(place, 'node_modules', 'murmuration', 'dist'), { recursive: true });
  expect(packed).toEqual(expect.arrayContaining(['api/index.js', 'api/swarm.js']));
  expect(packed.filter((path) => /^test\b|\b(campaign|studies)$/.test(path))).toEqual([]);

  const tested = new Set(Object.entries(lock.packages).map(([path, { version }]) => `${nameIn(path)}@${version}`));
  const installed = await installedBelow(place);
  expect(installed).toContain(`msgpackr@${lock.packages['node_modules/msgpackr']?.version}`);
  expect(installed.filter((each) => !each.startsWith('murmuration@') && !tested.has(each))).toEqual([]);

  const murmur = (...args: string[]) => run('sh', ['-ec', shellOf('cpu', root), 'sh', ...args], { cwd: folder });
  expect((await murmur('--version')).stdout).toBe(`${lock.packages['']!.version}\n`);
  const fields = ['data.train=2000', 'data.test=200', 'target.value=0.5', 'limits.samples=40000', 'control=null'];
  const settings = fields.flatMap((each) => ['--set', each]);
  const ended = await murmur('run', 'quickstart', '--peers', '2', '--backend', 'wasm', ...settings, '--json');
  expect(JSON.parse(ended.stdout)).toMatchObject({ scenario: 'quickstart', vectorsEqual: true });
  expect(await readdir(join(root, 'state'))).toContain('runs');

  await writeFile(join(place, 'scenario.ts'), scenario);
  await murmur('plan', join(place, 'scenario.ts'));
  expect(JSON.parse(await readFile(join(root, 'state', 'manifest.json'), 'utf8'))).toMatchObject({ name: 'elsewhere' });
});

const scenario = `
import { defineScenario, type ScenarioDefinition } from 'murmuration';

const scenario: ScenarioDefinition = defineScenario({
  name: 'elsewhere',
  peers: 2,
  model: 'mlp-100',
  data: { kind: 'digits', train: 1500, test: 500 },
  target: { value: 0.5 },
  limits: { samples: 30000 },
});
export default scenario;
`;

/** `NAME@VERSION` of every installed package, including nested ones. */
async function installedBelow(place: string): Promise<string[]> {
  const found: string[] = [];
  for (const path of await readdir(place, { recursive: true })) {
    if (!/node_modules\/(@[^/]+\/)?[^/]+\/package\.json$/.test(path)) continue;
    const { name, version } = JSON.parse(await readFile(join(place, path), 'utf8'));
    found.push(`${name}@${version}`);
  }
  return found;
}

/** Returns the package name for a path in a lock file. */
function nameIn(path: string): string {
  return path.slice(path.lastIndexOf('node_modules/') + 'node_modules/'.length);
}
