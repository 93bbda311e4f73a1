/** @module-tag slow */
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

/** Writes a table of three clusters, and a scenario for it. */
async function writeScenario(spread: number, more = {}): Promise<void> {
  const random = seededRandom('rows');
  const rows = Array.from({ length: 1500 }, (_, row) => {
    const features = [0, 1, 2].map((column) => Number(column === row % 3) + spread * random.normal());
    return `${features.map((value) => value.toFixed(3))},${'abc'[row % 3]}`;
  });
  await workplace.write('rows.csv', ['x,y,z,label', ...rows].join('\n'));
  const scenario = {
    name: 'rows',
    peers: 2,
    data: { kind: 'table', path: 'rows.csv', target: 'label' },
    training: { schedule: 'constant', learningRate: 0.01 },
    target: { value: 0.8 },
    limits: { samples: 2000 },
    ...more,
  };
  await workplace.write('rows.mjs', `export default ${JSON.stringify(scenario)};`);
}

async function resultOf(command: string, ...flags: string[]) {
  // Each further job loads and warms up a thread, which takes longer than these runs.
  const jobs = command === 'compare' ? ['--jobs=1'] : [];
  const { stdout, stderr } = await workplace.run(command, 'rows.mjs', '--json', ...jobs, ...flags);
  expect(stdout, stderr).not.toBe('');
  return JSON.parse(stdout);
}

test('a limit that is 100 times as large does not change the time to target', async () => {
  await writeScenario(0.4, { training: { schedule: 'constant', learningRate: 0.002 } });
  const secondsWith = async (samples: number) =>
    (await resultOf('run', '--mode=simulated', `--set=limits.samples=${samples}`)).timeToTargetSeconds;
  expect(Math.abs((await secondsWith(2_000_000)) / (await secondsWith(20_000)) - 1)).toBeLessThan(0.15);
});

test("lengths replace a scenario's limit, every system but one machine pays for coding, and other data is trained again", async () => {
  await writeScenario(0.4);
  const flags = [
    '--strategies=adaptive,dgc,one-machine',
    '--seeds=1',
    '--lengths=64,2000',
    '--steps=0.1ms',
    '--no-tune',
  ];
  const [charged, free] = [await resultOf('compare', ...flags), await resultOf('compare', ...flags, '--coding=free')];
  expect(charged.rows).toMatchObject(['one-machine', 'adaptive', 'dgc'].map((name) => ({ name, lengths: [2000] })));
  const paid = [0, 1, 2].map((row) => Math.sign(charged.rows[row].seconds.mean - free.rows[row].seconds.mean));
  expect(paid).toEqual([0, 1, 1]);

  expect(charged.systems[1]).toMatchObject({ name: 'adaptive', missed: 0 });
  await writeScenario(50);
  expect((await resultOf('compare', ...flags.with(0, '--strategies=adaptive'))).systems).toMatchObject([{ missed: 1 }]);
});

test('a scenario in epochs is searched in epochs, and each kind of replica is timed against a machine of its own', async () => {
  await writeScenario(0.4, {
    training: { learningRate: 0.004 },
    compression: { enabled: true, density: [1, 0.2], levels: [null, 16] },
    simulation: { step: { ms: 100 } },
    limits: { epochs: 10 },
  });
  const flags = ['--strategies=adaptive,one-machine', '--seeds=1', '--no-tune'];
  const { rows, lengthUnit, systems } = await resultOf('compare', ...flags);
  const kinds = [null, 'density 0.2, 16 levels'];
  expect([lengthUnit, rows]).toMatchObject([
    'epochs',
    ['one-machine', 'adaptive'].flatMap((system) => kinds.map((replica) => ({ system, replica, reached: 1 }))),
  ]);
  for (const [index, { lengths, samples, seconds, speedUp, fileBytes }] of rows.entries()) {
    // An epoch has 1,200 rows, and each peer may finish its last round.
    expect(samples - 1200 * lengths[0]).toSatisfy((extra: number) => extra >= 0 && extra < 200);
    expect(speedUp.factor).toBeCloseTo(rows[index % 2].seconds.mean / seconds.mean);
    expect(fileBytes / rows[index % 2].fileBytes).toBeCloseTo(1, 0);
  }
  expect(rows[1].fileBytes).toBeLessThan(rows[0].fileBytes / 2);
  expect(rows[2].seconds.mean).toBeLessThan(rows[3].seconds.mean);
  expect(systems.map(({ timeToTargetSeconds }: (typeof systems)[0]) => timeToTargetSeconds)).toEqual([
    rows[0].seconds,
    rows[2].seconds,
  ]);

  const explicit = await resultOf('compare', ...flags, `--lengths=${rows[2].lengths[0]}`);
  expect(explicit.rows[2].seconds).toEqual(rows[2].seconds);
});

test('without strategies, the swarm gets its verdict against one machine before any baseline runs', async () => {
  await writeScenario(0.4, { simulation: { step: { ms: 100 } } });
  const flags = ['--seeds=1', '--lengths=2000', '--no-tune', '--jobs=1', '--out=first'];
  const comparison = workplace.start('compare', 'rows.mjs', ...flags);
  await until(() => comparison.stdout.includes('The baselines follow'));
  comparison.kill('SIGINT');
  const [first] = (await comparison.ended).stdout.split('The baselines follow');
  expect(new Set(first!.match(/^[\w-]+(?=, seed)/gm))).toEqual(new Set(['one-machine', 'adaptive']));
  expect(first).toMatch(/^(The swarm|Cannot tell)/m);
  const { systems } = JSON.parse(await readFile(workplace.path('first/compare-rows/compare.json'), 'utf8'));
  expect(systems).toMatchObject([{ name: 'one-machine' }, { name: 'adaptive' }]);
});
