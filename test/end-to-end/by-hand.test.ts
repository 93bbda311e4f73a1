/** @module-tag slow */

import { readdir, readFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { freePort } from '../../runner/local/free-port.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

beforeAll(async () => {
  const planned = await workplace.run('plan', 'small.mjs', '--peers', '2', '--out', 'manifest.json');
  expect(planned).toMatchObject({ status: 0, stdout: 'wrote manifest.json: small for 2 peers\n', stderr: '' });
});

test('peers that were started by hand turn away another home folder, and murmur report summarizes their logs', async () => {
  const peer = (user: string, ...flags: string[]) => {
    const args = ['peer', '--json', '--run', 'manifest.json', '--listen', '/ip4/127.0.0.1/tcp/0', ...flags];
    return workplace.startWith({ HOME: workplace.path(user), XDG_CONFIG_HOME: '' }, args);
  };
  const first = peer('owner', '--shard', '0');
  const { addresses } = await first.told('listening');
  const { status, stderr } = await peer('stranger', '--join', addresses[0]!).ended;
  expect(status).toBe(1);
  expect(stderr).toMatch(/has a different key.*copy its user key to \S*stranger\/\.config\/murmuration\/swarm\.key/s);
  expect(first.event('member')).toBeUndefined();

  const second = peer('owner', '--shard', '1', '--join', addresses[0]!);
  const ended = await Promise.all([first.ended, second.ended]);
  expect(ended.map(({ status }) => status)).toEqual([0, 0]);
  await workplace.write('0.jsonl', ended[0].stdout);
  await workplace.write('1.jsonl', `a line of somebody else's\n${ended[1].stdout}`);

  const reported = await workplace.run(
    'report',
    '0.jsonl',
    '1.jsonl',
    '--run',
    'manifest.json',
    '--json',
    '--out=reports',
  );
  expect(reported).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/^murmur: \S*1\.jsonl: skipped 1 line that is not a peer event\n$/),
  });
  const summary = JSON.parse(reported.stdout) as Summary;
  expect(summary).toMatchObject({ scenario: 'small', converged: true, vectorsEqual: true, fingerprintsEqual: true });
  expect(summary.peers.map(({ samples }) => samples)).toEqual([expect.any(Number), expect.any(Number)]);
  expect(summary.timeToTargetSeconds).toBeGreaterThan(0);
  const [folder] = await readdir(workplace.path('reports'));
  expect(folder).toMatch(/^small-2/);
  expect((await readdir(workplace.path(`reports/${folder}`))).sort()).toEqual([
    'events.jsonl',
    expect.stringMatching(/^events\.out\.tfevents\./),
    'manifest.json',
    'report.html',
    'summary.json',
  ]);
  expect(await readFile(workplace.path(`reports/${folder}/report.html`), 'utf8')).toContain('reached its target');
});

test('without further flags, a peer keeps its model and its events, and a run that begins anew keeps that model too', async () => {
  await workplace.run('plan', 'small.mjs', '--peers', '1', '--out', 'alone.json');
  const { status, stdout } = await workplace.run('peer', '--run', 'alone.json', '--listen', '127.0.0.1:0');
  expect(status).toBe(0);
  const printed = (label: string) => new RegExp(`^${label} {2,}(.+)$`, 'm').exec(stdout)![1]!;
  expect((await workplace.run('inspect', printed('model'))).status).toBe(0);
  const reported = await workplace.run('report', printed('events'), '--run', 'alone.json', '--out', 'alone');
  expect(reported.stdout).toMatch(new RegExp(`^time to target +${printed('time to target')}$`, 'm'));

  const trained = await readFile(resolve(workplace.folder, printed('model')));
  await workplace.run(
    'plan',
    'small.mjs',
    '--peers=1',
    '--set=target.value=1',
    '--set=limits.samples=100',
    '--out=anew.json',
  );
  const anew = await workplace.run(
    'peer',
    '--run=anew.json',
    '--listen=127.0.0.1:0',
    '--models',
    dirname(printed('model')),
  );
  const [, backup] = /that model is kept as (\S+\.mur)/.exec(anew.stdout)!;
  expect((await readFile(resolve(workplace.folder, backup!))).equals(trained)).toBe(true);
});

test('two jobs that are given the same port do not train together', async () => {
  const port = `${await freePort()}`;
  const task = (job: string, rank: string) => {
    const slurm = { SLURM_JOB_ID: job, SLURM_PROCID: rank, SLURM_LOCALID: rank, SLURM_NTASKS: '2' };
    const step = { SLURM_STEP_ID: '0', SLURM_STEP_NODELIST: '127.0.0.1' };
    return workplace.startWith({ ...slurm, ...step }, ['peer', '--json', '--run', 'manifest.json', '--port', port]);
  };
  const [first, stranger] = [task('1', '0'), task('2', '1')];
  const isRejection = (event: PeerEvent) => event.type === 'warning' && /another job/.test(event.message);
  await until(() => first.events().some(isRejection) && stranger.events().some(isRejection));
  // A peer from outside has no job, and is welcome.
  workplace.start('peer', '--json', '--run', 'manifest.json', '--join', `127.0.0.1:${port}`);
  await first.told('converged');
  expect(stranger.events().map(({ type }) => type)).not.toContain('started');
});
