import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { Finding } from '../../bin/doctor/finding.ts';
import { peerFindings } from '../../bin/doctor/peers.ts';
import { readInvitation } from '../../runner/invitation/invitation.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const LOOPBACK = ['--listen', '127.0.0.1:0', '--json', '--threads', '1'];

async function startRelay(): Promise<string> {
  await workplace.run('key', 'swarm.key');
  const relay = workplace.start('relay', '--listen', '127.0.0.1:0', '--key', 'swarm.key');
  await until(() => relay.stdout.includes('listening'));
  return `127.0.0.1:${/tcp\/(\d+)/.exec(relay.stdout)![1]}`;
}

test('an invited peer fetches the manifest and the initial weights, and an outdated invitation is refused', async () => {
  await workplace.run('plan', 'small.mjs', '--peers', '1', '--out', 'alone.json');
  await workplace.run('peer', '--run', 'alone.json', '--models', 'pretrained', ...LOOPBACK);
  const flags = ['--key', 'swarm.key', '--relay', await startRelay()];
  await workplace.run('plan', 'small.mjs', '--set', 'start=pretrained/0.mur');
  const first = workplace.start('peer', '--run', 'manifest.json', '--models', 'out', ...flags, ...LOOPBACK);
  const { stdout: invitation } = await workplace.run('invite', 'manifest.json', ...flags);
  await workplace.write('invitation.txt', invitation);
  const second = workplace.start('join', 'invitation.txt', '--models', 'out', ...LOOPBACK);

  const outdated = await workplace.run('join', (await workplace.run('invite', 'alone.json', ...flags)).stdout);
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

test('an invitation in the wrong place is not echoed', async () => {
  await workplace.run('key', 'swarm.key');
  const invitation = (await workplace.run('invite', '--key', 'swarm.key', '--join', '127.0.0.1:9')).stdout.trim();
  const { status, stderr } = await workplace.run('peer', '--run', 'manifest.json', '--join', invitation);
  expect(status).toBe(2);
  expect(stderr).toContain('"<invitation>"');
});
