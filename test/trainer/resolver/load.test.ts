/** @module-tag slow */
import { execFile } from 'node:child_process';
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { isGossip } from '../../../src/config/swarm-config.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { builtInNames, builtInSources, loadScenario } from '../../../trainer/resolver/load.ts';
import { manifestOf } from '../../../trainer/resolver/manifest.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-load-'));
});
afterAll(() => rm(folder, { recursive: true }));

test('every built-in scenario loads, is named as its file, and makes a manifest', async () => {
  const names = await builtInNames();
  expect(names).toEqual(
    expect.arrayContaining([
      'cifar10-cnn',
      'gossip-64',
      'mnist-lenet-300-100',
      'mnist-lenet-5',
      'mnist-skewed',
      'quickstart',
    ]),
  );
  for (const name of names) {
    const scenario = resolveScenario(await loadScenario(name));
    expect(scenario).toMatchObject({ name, describe: expect.stringMatching(/./) });
    await manifestOf(scenario, '/');
  }
});

test('the built-in scenarios do what their names say', async () => {
  for (const name of await builtInNames()) {
    const scenario = resolveScenario(await loadScenario(name));
    const { compression, peers, mode, simulation } = scenario;
    if (name.includes('pruned')) expect(compression.enabled && Number(compression.density) < 1, name).toBe(true);
    if (/gossip|flock/.test(name)) expect(isGossip(await manifestOf(scenario, '/')), name).toBe(true);
    if (name === 'faults') expect(simulation.faults).not.toEqual([]);
    if (peers > 64 || simulation.faults.length > 0) expect(mode, name).toBe('simulated');
  }
});

describe('a script outside the package', () => {
  // In a process of its own: the test runner has its own way of loading modules.
  const load = fileURLToPath(new URL('../../../trainer/resolver/load.ts', import.meta.url));
  const manifest = fileURLToPath(new URL('../../../trainer/resolver/manifest.ts', import.meta.url));
  const define = fileURLToPath(new URL('../../../trainer/resolver/define-scenario.ts', import.meta.url));
  const tsx = fileURLToPath(import.meta.resolve('tsx'));

  test.each([
    ['mine.ts', ': number'],
    ['mine.mjs', ''],
  ])('%s may import murmuration and build its own model', async (file, annotation) => {
    await writeFile(
      join(folder, file),
      `import { defineScenario, tf } from 'murmuration';
      const units${annotation} = 7;
      export default defineScenario({
        name: 'mine',
        model: tf.sequential({ layers: [tf.layers.dense({ units, inputShape: [784], activation: 'softmax' })] }),
        target: { value: 0.8 },
        limits: { samples: 1000 },
      });`,
    );
    const program = `
      const { loadScenario } = await import(${JSON.stringify(load)});
      const { resolveScenario } = await import(${JSON.stringify(define)});
      const { manifestOf } = await import(${JSON.stringify(manifest)});
      const made = await manifestOf(resolveScenario(await loadScenario(${JSON.stringify(file)})), '/');
      console.log(JSON.stringify(made.model));`;
    const args = ['--import', tsx, '--input-type=module', '-e', program];
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd: folder });
    expect(stderr).toBe('');
    expect(JSON.parse(stdout)).toMatchObject({ name: 'sequential', topology: { class_name: 'Sequential' } });
    expect(stdout).toContain('"units":7');
  });

  test('may be a copy of any built-in scenario', async () => {
    await cp(builtInSources(), join(folder, 'copies'), { recursive: true });
    const program = `
      const { builtInNames, loadScenario } = await import(${JSON.stringify(load)});
      for (const name of await builtInNames()) console.log((await loadScenario(name + '.ts')).name);`;
    const args = ['--import', tsx, '--input-type=module', '-e', program];
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: join(folder, 'copies') });
    expect(stdout.trim().split('\n')).toEqual(await builtInNames());
  });

  const header = "import { defineScenario, tf } from 'murmuration';\n";
  const rest = 'target: { value: 0.8 }, limits: { samples: 1000 }';

  const slips: [string, Record<string, string>, RegExp][] = [
    [
      'a missing comma',
      { 'a.ts': `${header}export default defineScenario({\n  peers: 2\n  name: 'a' });` },
      /but found "name" \(a.ts:4:3\)/,
    ],
    [
      'one in JavaScript',
      { 'b.mjs': `${header}export default defineScenario({\n  peers: 2\n  name: 'a' });` },
      /\(b.mjs:4:3\)/,
    ],
    ['a type in JavaScript', { 'c.mjs': `${header}const peers: number = 2;` }, /\(c.mjs:2:12\)/],
    [
      'what fails as it runs',
      { 'd.ts': `${header}interface A {}\nconst a: any = null;\na.b();` },
      /TypeError: .* \(d.ts:4:3\)/,
    ],
    [
      'one in a file that it imports',
      { 'e.ts': "import './f.ts';", 'f.ts': '\n  throw new Error("one\\ntwo");' },
      /: one \(f.ts:2:9\)/,
    ],
    ['an import that leads nowhere', { 'g.ts': "\nimport './nowhere.ts';" }, /\(g.ts:2:8\)/],
    ['a name that is not exported', { 'h.ts': "import { define } from 'murmuration';\ndefine();" }, /\(h.ts:1:10\)/],
    [
      'a model that cannot be made',
      {
        'i.ts': `${header}export default defineScenario({ name: 'i', ${rest},\n  model: () => tf.sequential({ layers: [tf.layers.dense({ units: 1 })] }) });`,
      },
      /model: .* \(i.ts:3:19\)/,
    ],
  ];

  test('is told the place of its mistake, in one line', async () => {
    for (const [name, text] of slips.flatMap(([, files]) => Object.entries(files)))
      await writeFile(join(folder, name), text);
    const program = `
      const { loadScenario } = await import(${JSON.stringify(load)});
      const { resolveScenario } = await import(${JSON.stringify(define)});
      const { manifestOf } = await import(${JSON.stringify(manifest)});
      const problems = [];
      for (const file of ${JSON.stringify(slips.map(([, files]) => Object.keys(files)[0]))}) {
        const read = loadScenario(file).then((definition) => manifestOf(resolveScenario(definition), '/'));
        problems.push(await read.catch((error) => error.message));
      }
      console.log(JSON.stringify(problems));`;
    const args = ['--import', tsx, '--input-type=module', '-e', program];
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: folder });
    const problems: string[] = JSON.parse(stdout);
    for (const [at, [mistake, , expected]] of slips.entries()) {
      expect(problems[at], mistake).toMatch(expected);
      expect(problems[at], mistake).not.toContain('\n');
    }
  });
});
