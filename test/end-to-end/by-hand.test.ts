/** @module-tag slow */
import { readdir, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { Summary } from '../../runner/trainer/results/trainer-summary.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

test('murmur report summarizes the logs of peers that were started by hand', async () => {
  const planned = await workplace.run('plan', 'small.mjs', '--peers', '2', '--out', 'manifest.json');
  expect(planned).toMatchObject({ status: 0, stdout: 'wrote manifest.json: small for 2 peers\n', stderr: '' });

  const peer = ['peer', '--json', '--run', 'manifest.json', '--listen', '/ip4/127.0.0.1/tcp/0'];
  const first = workplace.start(...peer, '--shard', '0');
  const { addresses } = await first.told('listening');
  const second = workplace.start(...peer, '--shard', '1', '--join', addresses[0]!);
  const ended = await Promise.all([first.ended, second.ended]);
  expect(ended.map(({ status }) => status)).toEqual([0, 0]);
  await workplace.write('0.jsonl', ended[0].stdout);
  await workplace.write('1.jsonl', `a line of somebody else's\n${ended[1].stdout}`);

  const reported = await workplace.run('report', '0.jsonl', '1.jsonl', '--run', 'manifest.json', '--json');
  expect(reported).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/^murmur: \S*1\.jsonl: skipped 1 line that is not a peer event\n$/),
  });
  const summary = JSON.parse(reported.stdout) as Summary;
  expect(summary).toMatchObject({ scenario: 'small', converged: true, vectorsEqual: true, fingerprintsEqual: true });
  expect(summary.peers.map(({ samples }) => samples)).toEqual([expect.any(Number), expect.any(Number)]);
  expect(summary.timeToTargetSeconds).toBeGreaterThan(0);
  const [folder] = await readdir(workplace.path('runs'));
  expect(folder).toMatch(/^small-2/);
  expect((await readdir(workplace.path(`runs/${folder}`))).sort()).toEqual([
    'events.jsonl',
    expect.stringMatching(/^events\.out\.tfevents\./),
    'manifest.json',
    'report.html',
    'summary.json',
  ]);
  expect(await readFile(workplace.path(`runs/${folder}/report.html`), 'utf8')).toContain('reached its target');
});

test('without further flags, a peer keeps its model and its events, and prints its time to target', async () => {
  await workplace.run('plan', 'small.mjs', '--peers', '1', '--out', 'alone.json');
  const { status, stdout } = await workplace.run('peer', '--run', 'alone.json', '--listen', '127.0.0.1:0');
  expect(status).toBe(0);
  const printed = (label: string) => new RegExp(`^${label} {2,}(.+)$`, 'm').exec(stdout)![1]!;
  expect((await workplace.run('inspect', printed('model'))).status).toBe(0);
  const reported = await workplace.run('report', printed('events'), '--run', 'alone.json', '--out', 'alone');
  expect(reported.stdout).toMatch(new RegExp(`^time to target +${printed('time to target')}$`, 'm'));
});
