/** @module-tag slow */

import { expect, test } from 'vitest';
import type { Finding } from '../../bin/doctor/finding.ts';
import { machineFindings } from '../../bin/doctor/machine.ts';
import { peerFindings } from '../../bin/doctor/peers.ts';
import { readRunKey } from '../../runner/keys/run-key.ts';
import { withBuild } from '../../src/kernels/workspace.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { readManifest } from '../../trainer/run/manifest-file.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { testManifest } from '../support/manifest.ts';

const workplace = new Workplace();

interface Findings {
  readonly ok: boolean;
  readonly findings: readonly Finding[];
}

test('distinguishes a reachable peer, a peer of another run and an unreachable peer', async () => {
  const run = testManifest({ peers: 2, target: { value: 1 }, limits: { samples: 1e9, seconds: 100 } });
  const manifest = await workplace.write('manifest.json', JSON.stringify(run));
  await workplace.run('plan', 'small.mjs', '--out', 'other.json', '--key', 'swarm.key');
  const key = ['--key', 'swarm.key'];
  const peer = workplace.start('peer', '--json', '--run', manifest, '--listen', '/ip4/127.0.0.1/tcp/0', ...key);
  const [address] = (await peer.told('listening')).addresses;
  const port = /tcp\/(\d+)/.exec(address!)![1]!;
  const dead = '/ip4/127.0.0.1/tcp/1';
  const args = ['--run', manifest, '--join', address!, '--join', dead, ...key, '--port', port, '--json'];
  const { status, stdout, stderr } = await workplace.run('doctor', ...args);
  expect(stderr).toBe('');
  const { ok, findings } = JSON.parse(stdout) as Findings;
  expect([ok, status]).toEqual([false, 1]);
  const of = (check: string) => findings.find((finding) => finding.check === check);
  expect(of(`peer ${address}`)).toMatchObject({ state: 'good', found: expect.stringContaining('same manifest') });
  expect(of(`peer ${dead}`)).toMatchObject({ state: 'bad', hint: expect.stringContaining('no firewall blocks it') });
  expect(of('clock beside a peer')).toMatchObject({ state: 'good' });
  expect(of('port')).toMatchObject({ state: 'bad', found: `${port} is unavailable (EADDRINUSE)` });
  expect(of('node')).toMatchObject({ state: 'good', found: expect.stringContaining(process.version) });
  expect(of('backend wasm')!.found).toMatch(/^[\d,]+ samples\/s of lenet-300-100 \(typical: at least /);

  const other = { manifest: await readManifest(workplace.path('other.json')), addresses: [address!], relays: [] };
  const [finding] = await peerFindings(systemClock, { ...other, key: await readRunKey(workplace.path('swarm.key')) });
  expect(finding).toMatchObject({ state: 'bad', hint: expect.stringContaining('same manifest') });
});

test('says when the native kernels did not load', async () => {
  const findings = await withBuild('wasm', () => Promise.all(machineFindings(0)));
  expect(findings).toContainEqual(
    expect.objectContaining({ found: expect.stringContaining('native ones did not load') }),
  );
});
