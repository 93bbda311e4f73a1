import { execFileSync } from 'node:child_process';
import { readFile, stat } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import type { Finding } from '../../bin/doctor/finding.ts';
import { peerFindings } from '../../bin/doctor/peers.ts';
import { createLibp2pNetwork } from '../../protocols/transports/libp2p/network.ts';
import { readInvitation } from '../../runner/keys/invitation.ts';
import { readRunKey } from '../../runner/keys/run-key.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { murmurInProcess } from '../bin/in-process.ts';
import { testManifest } from '../support/manifest.ts';
import { trainedContainer } from '../support/trained-container.ts';
import { builtModule, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const murmur = (...args: string[]) => murmurInProcess(args, workplace.folder);
const LOOPBACK = ['--listen', '127.0.0.1:0', '--json', '--threads', '1'];

async function startRelay(): Promise<string> {
  await murmur('key', 'swarm.key');
  const relay = workplace.start('relay', '--listen', '127.0.0.1:0', '--key', 'swarm.key');
  await until(() => relay.stdout.includes('listening'));
  return `127.0.0.1:${/tcp\/(\d+)/.exec(relay.stdout)![1]}`;
}

test('an invited peer fetches the manifest and the initial weights, and an outdated invitation is refused', {
  tags: 'slow',
}, async () => {
  await workplace.write('alone.json', JSON.stringify(testManifest({ peers: 1 })));
  const dense = (units: number, config: object) => ({ class_name: 'Dense', config: { units, ...config } });
  const layers = [dense(24, { activation: 'relu', batch_input_shape: [null, 784] }), dense(10, {})];
  const { topology } = modelSpecOf({ class_name: 'Sequential', config: { layers } });
  const pretrained = await trainedContainer(topology, digitsDataset({ seed: 1, train: 1500, test: 1 }), 300);
  await workplace.write('pretrained.mur', encodeContainer(pretrained));
  const flags = ['--key', 'swarm.key', '--relay', await startRelay()];
  await workplace.run('plan', 'small.mjs', '--set', 'start=pretrained.mur');
  const first = workplace.start('peer', '--run', 'manifest.json', '--models', 'out', ...flags, ...LOOPBACK);
  const { stdout: invitation } = await murmur('invite', 'manifest.json', ...flags);
  await workplace.write('invitation.txt', invitation);
  const second = workplace.start('join', 'invitation.txt', '--models', 'out', ...LOOPBACK);

  const outdated = await workplace.run('join', (await murmur('invite', 'alone.json', ...flags)).stdout);
  expect(outdated).toMatchObject({ status: 2, stderr: expect.stringContaining('ask for a new invitation') });

  await second.told('member');
  const { key, relays } = await readInvitation(invitation, 'invitation');
  const findings: Finding[] = await peerFindings(systemClock, { manifest: null, addresses: [], relays, key });
  expect(findings.map(({ state }) => state)).toEqual(['good', 'good', 'good']);
  expect(findings.at(-1)!.found).toMatch(/^(direct|relayed)$/);

  const third = workplace.start('join', invitation.trim(), '--models', 'out', ...LOOPBACK);
  const ends = await Promise.all([first, second, third].map(({ ended }) => ended));
  expect(ends.map(({ status }) => status)).toEqual([0, 0, 0]);
  const models = await Promise.all([0, 1, 2].map((shard) => readFile(workplace.path(`out/${shard}.mur`), 'base64')));
  expect(new Set(models).size).toBe(1);
});

test('an invitation has a key of its own, and its file is private', async () => {
  const refused = await murmur('invite', '--join', '127.0.0.1:9');
  expect(refused).toMatchObject({ status: 2, stdout: '', stderr: expect.stringContaining('murmur key swarm.key') });
  await murmur('key', 'swarm.key');
  const line = 'umask 022; "$0" "$1" invite --key swarm.key --join 127.0.0.1:9 > private.txt';
  execFileSync('sh', ['-c', line, process.execPath, builtModule], { cwd: workplace.folder, stdio: 'ignore' });
  expect((await stat(workplace.path('private.txt'))).mode & 0o777).toBe(0o600);
});

test('an invitation expires', async () => {
  await murmur('key', 'swarm.key');
  const { stdout } = await murmur('invite', '--key', 'swarm.key', '--join', '127.0.0.1:9', '--expires', '1s');
  await until(() =>
    readInvitation(stdout, 'invitation').then(
      () => false,
      () => true,
    ),
  );
  expect(await workplace.run('join', stdout)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('expired at'),
  });
});

test('a relay with --allow serves only the listed peers, and names the others', async () => {
  await murmur('key', 'swarm.key');
  const sharedKey = await readRunKey(workplace.path('swarm.key'));
  const [listed, unlisted] = await Promise.all([0, 1].map(() => createLibp2pNetwork({ listen: [], sharedKey })));
  onTestFinished(async () => void (await Promise.all([listed!.stop(), unlisted!.stop()])));
  await Promise.all([listed!.start(), unlisted!.start(), workplace.write('allowed.txt', listed!.self)]);
  const relay = workplace.start('relay', '--listen', '127.0.0.1:0', '--key', 'swarm.key', '--allow', 'allowed.txt');
  await until(() => relay.stdout.includes('listening'));
  const address = /\/ip4\S+/.exec(relay.stdout)![0];
  for (const _attempt of [1, 2]) await unlisted!.dial(address).catch(() => {});
  await listed!.dial(address);
  await until(() => listed!.relays.size === 1 && relay.stdout.includes(`${listed!.self} connected`));
  expect(unlisted!.relays.size + unlisted!.connected.size).toBe(0);
  expect(relay.stdout.split('\n').filter((line) => line.includes(unlisted!.self))).toEqual([
    expect.stringContaining('refused peer'),
  ]);
});

test('an invitation in the wrong place is not echoed', async () => {
  await murmur('key', 'swarm.key');
  const invitation = (await murmur('invite', '--key', 'swarm.key', '--join', '127.0.0.1:9')).stdout.trim();
  const { status, stderr } = await workplace.run('peer', '--run', 'manifest.json', '--join', invitation);
  expect(status).toBe(2);
  expect(stderr).toContain('"<invitation>"');
});
