/** @module-tag slow */
import { expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

/** Writes a table of three clusters, and a scenario for it. */
async function writeScenario(spread: number): Promise<void> {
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
    training: { schedule: 'constant', learningRate: 0.002 },
    target: { value: 0.8 },
    limits: { samples: 8000 },
  };
  await workplace.write('rows.mjs', `export default ${JSON.stringify(scenario)};`);
}

async function resultOf(command: string, ...flags: string[]) {
  const { stdout, stderr } = await workplace.run(command, 'rows.mjs', '--json', ...flags);
  expect(stdout, stderr).not.toBe('');
  return JSON.parse(stdout);
}

test('a limit that is 100 times as large does not change the time to target', async () => {
  await writeScenario(0.4);
  const secondsWith = async (samples: number) =>
    (await resultOf('run', '--mode=simulated', `--set=limits.samples=${samples}`)).timeToTargetSeconds;
  expect(Math.abs((await secondsWith(2_000_000)) / (await secondsWith(20_000)) - 1)).toBeLessThan(0.15);
});

test('a comparison trains again when its data has changed', async () => {
  const flags = ['--strategies=adaptive', '--seeds=1'];
  await writeScenario(0.4);
  expect((await resultOf('compare', ...flags)).systems).toMatchObject([{ missed: 0 }]);
  await writeScenario(50);
  expect((await resultOf('compare', ...flags)).systems).toMatchObject([{ missed: 1 }]);
});

test("lengths replace a scenario's limit, and every system but one machine pays for coding", async () => {
  await writeScenario(0.4);
  const flags = ['--strategies=adaptive,dgc,one-machine', '--seeds=1', '--lengths=64,8000', '--steps=0.1ms'];
  const [charged, free] = [await resultOf('compare', ...flags), await resultOf('compare', ...flags, '--coding=free')];
  expect(charged.rows).toMatchObject(['one-machine', 'adaptive', 'dgc'].map((name) => ({ name, lengths: [8000] })));
  const paid = [0, 1, 2].map((row) => Math.sign(charged.rows[row].seconds.mean - free.rows[row].seconds.mean));
  expect(paid).toEqual([0, 1, 1]);
});
