/** @module-tag slow */
import { cp, rm } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { freePort } from '../../runner/local/free-port.ts';
import { testManifest } from '../support/manifest.ts';
import { type BuiltMurmur, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const endless = (peers: number) =>
  testManifest({ peers, target: { value: 1 }, limits: { samples: 1e9, seconds: 200 } });

/** Starts a peer with `--run`, `--listen` and the given options. */
async function start(peers: number, port: number, ...options: readonly string[]): Promise<BuiltMurmur> {
  const file = await workplace.write(`manifest-${peers}.json`, JSON.stringify(endless(peers)));
  return workplace.start('peer', '--json', '--run', file, '--listen', `/ip4/127.0.0.1/tcp/${port}`, ...options);
}

const join = (...ports: readonly number[]) => ports.flatMap((port) => ['--join', `/ip4/127.0.0.1/tcp/${port}`]);
const progressOf = (peer: BuiltMurmur) =>
  peer.events().findLast((event): event is Extract<PeerEvent, { type: 'progress' }> => event.type === 'progress');
const appliesOthers = (peer: BuiltMurmur, others: number) =>
  Object.values(progressOf(peer)?.progress.applied ?? {}).filter((updates) => updates > 0).length >= others;

/** Stops all peers and returns their distinct fingerprints. */
async function fingerprints(peers: readonly BuiltMurmur[]): Promise<Set<string>> {
  for (const peer of peers) peer.kill('SIGTERM');
  for (const peer of peers) await peer.ended;
  return new Set(peers.map((peer) => peer.event('finished')!.report.fingerprint));
}

test('peers with the same options agree on their shards, and the first rejoins without state or --join', async () => {
  const ports = [await freePort(), await freePort(), await freePort()];
  const peers = await Promise.all(ports.map((port) => start(3, port, ...join(...ports))));
  await until(() => peers.every((peer) => appliesOthers(peer, 2)));
  const shards = peers.map((peer) => peer.event('ready')!.shard);
  expect([...shards].sort()).toEqual([0, 1, 2]);

  const first = shards.indexOf(0);
  peers[first]!.kill('SIGKILL');
  await peers[first]!.ended;
  const anew = await start(3, ports[first]!, '--shard', '0');
  peers[first] = anew;
  await until(() => peers.every((peer) => appliesOthers(peer, 2)));
  // It starts as soon as it finds a peer that is training.
  expect(anew.event('started')!.members).toBeGreaterThan(1);
  expect((await fingerprints(peers)).size).toBe(1);
});

test('a process with a copied state folder exits with a one-line error, and the others keep training', async () => {
  const ports = [await freePort(), await freePort(), await freePort()];
  const state = (name: string) => ['--state', workplace.path(name), '--checkpoint-seconds', '1'];
  const peers = [
    await start(2, ports[0]!, '--shard', '0'),
    await start(2, ports[1]!, '--shard', '1', ...join(ports[0]!), ...state('original')),
  ];
  await peers[1]!.told('checkpointed');
  await cp(workplace.path('original'), workplace.path('copy'), { recursive: true });
  await rm(workplace.path('copy/lock'));
  const copy = await start(2, ports[2]!, '--shard', '1', ...join(ports[0]!), ...state('copy'));
  const { status, stderr } = await copy.ended;
  expect(stderr).toMatch(/^murmur: \S*copy\S*: another process [^\n]+; [^\n]+\n$/);
  expect(status).toBe(2);
  const rounds = peers.map((peer) => progressOf(peer)!.progress.round);
  await until(() => peers.every((peer, index) => progressOf(peer)!.progress.round > rounds[index]! + 30));
  expect((await fingerprints(peers)).size).toBe(1);
});
