/** @module-tag slow */
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readStart } from '../../trainer/learner/start-values.ts';
import { readManifest } from '../../trainer/run/manifest-file.ts';
import { writeDamagedMnist } from '../support/damaged-mnist.ts';
import { murmur } from './murmur.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-plan-'));
  const script = `
    import { defineScenario, tf } from 'murmuration';
    const weight = Number(process.env.WEIGHT);
    const kernelInitializer = tf.initializers.constant({ value: weight });
    const layers = [tf.layers.dense({ units: 10, inputShape: [784], kernelInitializer })];
    const rest = { target: { value: 0.9 }, limits: { samples: 1000 } };
    export default defineScenario({ name: 'small', model: tf.sequential({ layers }), start: 'weights', ...rest });
  `;
  await writeFile(join(folder, 'small.mjs'), script);
});
afterAll(() => rm(folder, { recursive: true }));

const plan = (weight: number, ...more: string[]) =>
  murmur(['plan', 'small.mjs', ...more], folder, { WEIGHT: `${weight}` });

async function startOf(manifest: string): Promise<number | undefined> {
  return (await readStart(await readManifest(join(folder, manifest))))?.[0];
}

test('each manifest in a folder keeps its own start file', async () => {
  expect(await plan(0.25, '--out', 'a.json')).toMatchObject({ status: 0, stderr: '' });
  const other = await plan(0.5, '--out', 'b.json');
  expect(other.stdout).toMatch(/^wrote b.json: small for 4 peers\nwrote start-[0-9a-f]{12}.mur: .*\n$/);
  expect([await startOf('a.json'), await startOf('b.json')]).toEqual([0.25, 0.5]);
  expect((await readdir(folder)).filter((name) => name.endsWith('.mur'))).toEqual([
    expect.stringMatching(/^start-/),
    'start.mur',
  ]);
});

test('planning again backs up the previous manifest, which still loads', async () => {
  await plan(0.25);
  expect((await plan(0.25)).stdout).not.toContain('backed up');
  const [, kept] = /backed up the previous manifest.json as (manifest-\w+.json)\n/.exec((await plan(0.5)).stdout) ?? [];
  expect([await startOf('manifest.json'), await startOf(kept!)]).toEqual([0.5, 0.25]);
});

test('a damaged data set is refused, and nothing is written', async () => {
  await writeDamagedMnist(join(folder, 'data'));
  const set = ['data.kind=mnist', 'data.path=data'].flatMap((each) => ['--set', each]);
  const { status, stderr } = await plan(0.25, ...set, '--out', 'never.json');
  expect(stderr).toMatch(/^murmur: \S+-ubyte: [^\n]+; [^\n]+\n$/);
  expect(status).toBe(2);
  await expect(readFile(join(folder, 'never.json'))).rejects.toThrow();
});
