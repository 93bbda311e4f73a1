import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { murmurInProcess } from './in-process.ts';

/** Files written by that commit's own commands: a run, a peer's state folder and its manifest. */
const released = fileURLToPath(new URL('../released/7f0b7f7', import.meta.url));
const sample = (name: string) => join(released, name);
const workplace = new Workplace();
const murmur = (...args: string[]) => murmurInProcess(args, workplace.folder);

describe('files written by release 7f0b7f7', () => {
  test('a model file has the same score as before', async () => {
    const { stdout, status } = await murmur('evaluate', sample('0.mur'), '--data', 'digits', '--json');
    expect(status).toBe(0);
    expect(JSON.parse(stdout)).toMatchObject({ accuracy: 0.3555, samples: 4000 });
  });

  test('the events of a run produce the same report', async () => {
    const run = ['--run', sample('manifest.json'), '--json'];
    const { stdout, status } = await murmur('report', sample('events.jsonl'), ...run);
    expect(status).toBe(0);
    const summary = JSON.parse(stdout) as Summary;
    expect(summary).toMatchObject({ scenario: 'tiny', converged: true, samplesToTarget: 5760, vectorsEqual: true });
    expect(summary.finalAccuracy).toEqual({ median: 0.355, min: 0.355, max: 0.355 });
  });

  test('a peer resumes from its checkpoint with the same ID', async () => {
    await cp(sample('state'), workplace.path('state'), { recursive: true });
    const args = ['--run', sample('alone.json'), '--listen', '/ip4/127.0.0.1/tcp/0', '--state', 'state', '--json'];
    const peer = workplace.start('peer', ...args);
    expect((await peer.ended).status).toBe(3);
    expect(peer.event('restored')).toMatchObject({
      peer: '12D3KooWHjwXLi297X4FoevPqt7j3zmZzFA4b2J2kgJUkEKLxJN3',
      samples: 2048,
    });
  });
});

test('a model file of version 3 describes how to read new rows', async () => {
  const [file, rows] = ['table.mur', 'new.csv'].map((name) =>
    fileURLToPath(new URL(`../released/mur-version-3/${name}`, import.meta.url)),
  );
  const { stdout, status } = await murmur('predict', file!, rows!, '--json');
  expect(status).toBe(0);
  const { predictions, accuracy } = JSON.parse(stdout);
  expect(predictions.map((each: { class: string }) => each.class)).toEqual([
    'Grignolino',
    'Barolo',
    'Grignolino',
    'Barbera',
  ]);
  expect(accuracy).toBe(1);
});

test.each([
  ['in fixed point of 16 bits', 'mur-16-bit', 0.335],
  ['of convolutions with few windows', 'mur-windows', 0.2115],
  ['coded by the scales of rows and columns', 'mur-scales', 0.932],
])('a model file %s has the same score as before', async (_form, folder, accuracy) => {
  const file = fileURLToPath(new URL(`../released/${folder}/0.mur`, import.meta.url));
  const { stdout } = await murmur('evaluate', file, '--data', 'digits', '--json');
  expect(JSON.parse(stdout)).toMatchObject({ accuracy, samples: 4000 });
});
