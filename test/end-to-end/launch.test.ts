/** @module-tag root */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import type { Summary } from '../../runner/summary/summary.ts';
import { builtModule, until, wholeLines } from './built-murmur.ts';
import { freePort } from './severable-wire.ts';
import { Workplace } from './workplace.ts';

/** sshd must be started by its absolute path. */
const SSHD = '/usr/sbin/sshd';
const hasSsh = existsSync(SSHD) && spawnSync('ssh', ['-V']).status === 0;

const workplace = new Workplace();
let sshd: ReturnType<typeof spawn>;
let ssh: string;

/** Starts a private sshd on loopback that accepts only this test's key. */
beforeAll(async () => {
  if (!hasSsh) return;
  const port = await freePort();
  const path = (name: string) => workplace.path(name);
  for (const name of ['host', 'client']) spawnSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', path(name)]);
  const settings = {
    ...{ Port: port, ListenAddress: '127.0.0.1', HostKey: path('host'), AuthorizedKeysFile: path('client.pub') },
    ...{ StrictModes: 'no', PasswordAuthentication: 'no', PidFile: 'none' },
  };
  await workplace.write('sshd', textOf(settings));
  await workplace.write('ssh', textOf({ Port: port, IdentityFile: path('client'), StrictHostKeyChecking: 'no' }));
  if (process.getuid?.() === 0) await mkdir('/run/sshd', { recursive: true });
  sshd = spawn(SSHD, ['-D', '-e', '-f', path('sshd')], { stdio: ['ignore', 'ignore', 'pipe'] });
  let log = '';
  sshd.stderr!.on('data', (chunk) => (log += chunk));
  await until(() => log.includes('listening'));
  ssh = `ssh -F ${path('ssh')} -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR`;
});
afterAll(async () => {
  if (!hasSsh) return;
  sshd.kill();
  await once(sshd, 'exit');
});
beforeEach(({ skip }) => skip(!hasSsh, 'no server and client of OpenSSH are installed'));

const textOf = (settings: object) =>
  Object.entries(settings)
    .map(([name, value]) => `${name} ${value}\n`)
    .join('');

async function launched(hosts: string, murmur: string, ...more: readonly string[]) {
  await workplace.write('hosts', hosts);
  const port = `${await freePort()}`;
  return workplace.start(
    'launch',
    'manifest.json',
    '--hosts',
    'hosts',
    '--port',
    port,
    '--ssh',
    ssh,
    '--murmur',
    murmur,
    '--json',
    ...more,
  );
}

const here = `${userInfo().username}@127.0.0.1 slots=3\n`;
const builtMurmur = `${process.execPath} ${builtModule}`;

test('peers started over ssh reach their target, and their models are fetched', async () => {
  await workplace.run('plan', 'small.mjs', '--out', 'manifest.json');
  const launch = await launched(here, builtMurmur);
  const { status, stdout, stderr } = await launch.ended;
  expect(status, stderr).toBe(0);
  expect(stderr).not.toContain('without a key');
  const summary = JSON.parse(stdout) as Summary;
  expect(summary).toMatchObject({ converged: true, vectorsEqual: true, fingerprintsEqual: true });
  const [folder] = await readdir(workplace.path('runs'));
  const files = await readdir(workplace.path(`runs/${folder}`));
  expect(files).toEqual(expect.arrayContaining(['events.jsonl', 'manifest.json', 'report.html', 'summary.json']));
  expect(await readdir(workplace.path(`runs/${folder}/replicas`))).toEqual(['0.mur', '1.mur', '2.mur']);
  expect(summary.peers.map(({ file }) => file)).toEqual(['replicas/0.mur', 'replicas/1.mur', 'replicas/2.mur']);
  expect(await readFile(workplace.path(`runs/${folder}/manifest.json`), 'utf8')).not.toContain('swarm');
});

test('a host without murmur is reported with its error output', async () => {
  await workplace.run('plan', 'small.mjs', '--out', 'manifest.json');
  const { status, stderr } = await (await launched('localhost\n127.0.0.1\n', 'no-such-murmur')).ended;
  expect(stderr.trim().split('\n').at(-1)).toMatch(
    /^murmur: peer on localhost: .*no-such-murmur: not found; check that `ssh localhost murmur --version` works/,
  );
  expect(status).toBe(1);
});

test('a stopped swarm resumes from its checkpoints when it is launched again', async () => {
  const endless = ['--set', 'target.value=1', '--set', 'limits.samples=1e9'];
  await workplace.run('plan', 'small.mjs', ...endless, '--out', 'manifest.json');
  const stoppedBeyond = async (samples: number) => {
    const launch = await launched(here, builtMurmur, '--state', workplace.path('kept'));
    await until(() => reportedSamples(launch.stderr) > samples);
    launch.kill('SIGTERM');
    const { status, stdout, stderr } = await launch.ended;
    expect(status, stderr).toBe(1);
    return (JSON.parse(stdout) as Summary).peers;
  };
  const before = await stoppedBeyond(0);
  const after = await stoppedBeyond(before.reduce((sum, { samples }) => sum + samples!, 0));
  const newest = (await readdir(workplace.path('runs'))).sort().at(-1);
  expect(await readdir(workplace.path(`runs/${newest}/replicas`))).toEqual(['0.mur', '1.mur', '2.mur']);
  const events = await readFile(workplace.path(`runs/${newest}/events.jsonl`), 'utf8');
  const restored = wholeLines(events)
    .map((line): PeerEvent => JSON.parse(line))
    .flatMap((event) => (event.type === 'restored' ? [[event.peer, event.samples] as const] : []));
  expect(new Map(restored)).toEqual(new Map(before.map(({ peer, samples }) => [peer, samples])));
  expect(after.map(({ peer }) => peer)).toEqual(before.map(({ peer }) => peer));
});

/** Returns the swarm's sample count from the latest progress line. */
function reportedSamples(progress: string): number {
  const [, samples = '0'] = [...progress.matchAll(/ ([\d,]+) of [\d,]+ samples/g)].at(-1) ?? [];
  return Number(samples.replaceAll(',', ''));
}
