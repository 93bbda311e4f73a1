import { cp, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { Workplace } from '../../end-to-end/workplace.ts';

const workplace = new Workplace();
const released = (name: string) => new URL(`../../released/row-holdout/${name}`, import.meta.url);
const UNCOMPRESSED = 'saved uncompressed, because this run was started without a validation split';

const peer = (manifest: string, state: string) =>
  workplace.run('peer', '--run', manifest, '--listen', '127.0.0.1:0', '--state', state, '--models', `${state}/models`);

test('a released run resumes under a new plan with an allowed loss, and holds out nothing that it has trained on', async () => {
  const row = (at: number) => `${1000 + (at >> 2)},${((at * 7) % 13) / 13},${'ab'[(at >> 2) % 2]}\n`;
  await workplace.write('visits.csv', `patient_id,x,y\n${Array.from({ length: 200 }, (_, at) => row(at)).join('')}`);
  await cp(released('checkpoint'), workplace.path('released/checkpoint'));
  const stored = JSON.parse(await readFile(released('manifest.json'), 'utf8'));
  const compression = { ...stored.compression, enabled: true, goal: '40 points', distillation: 0 };
  const planned = { ...stored, compression, data: { ...stored.data, validation: 'train' } };
  await workplace.write('planned.json', JSON.stringify(planned));
  // The second time, the checkpoint is one of this release.
  for (let time = 0; time < 2; time++) {
    const { status, stdout, stderr } = await peer('planned.json', 'released');
    expect(status).toBe(0);
    expect(stdout).toContain('resumed from round');
    expect(stdout + stderr).toContain(UNCOMPRESSED);
  }
});

test('a run keeps its validation split if it is resumed without the goal', async () => {
  const plan = ['plan', 'small.mjs', '--peers', '1', '--set', 'limits.samples=640'];
  await workplace.run(
    ...plan,
    '--set',
    'compression.goal=20 points',
    '--set',
    'compression.distillation=0',
    '--out',
    'goal.json',
  );
  await workplace.run(...plan, '--out', 'plain.json');
  await peer('goal.json', 'state');
  const { stdout } = await workplace.run(
    ...['peer', '--json', '--run', 'plain.json', '--listen', '127.0.0.1:0', '--state', 'state'],
  );
  expect(stdout).toContain('"type":"restored"');
  expect(stdout).toContain('"shardSamples":1350');
});

test('a run that starts from a model measures its allowed loss on half of the test set', async () => {
  const run = ['plan', 'small.mjs', '--peers', '1', '--set', 'limits.samples=64'];
  await workplace.run(...run, '--out', 'first/manifest.json');
  await peer('first/manifest.json', 'first/state');
  const goal = ['--set', 'compression.goal=20 points', '--set', 'start=first/state'];
  await workplace.run(...run, ...goal, '--out', 'second/manifest.json');
  const { data } = JSON.parse(await readFile(workplace.path('second/manifest.json'), 'utf8'));
  expect(data.validation).toBe('test');
});
