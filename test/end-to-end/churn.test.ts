/** @module-tag slow */
import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join as joinPath } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { PeerEvent, PeerReport } from '../../peer/events/events.ts';
import { freePort } from '../../runner/local/free-port.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { testManifest } from '../support/manifest.ts';
import { type BuiltMurmur, until } from './built-murmur.ts';
import { SeverableWire } from './severable-wire.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
/** Holds about 800 updates, or a few seconds of training, which is enough to catch up from a 2 s old snapshot. */
const TINY_LOG = ['--log-bytes', '600000'];

// These tests wait for events and assert only what holds at any speed. Pause lengths and accuracy at a given moment are
// tested on virtual time in test/simulation/churn.test.ts. interruptions.test.ts kills peers for good.

/** A run that continues until it is stopped. */
const endlessRun = (learningRate: number) =>
  testManifest({
    peers: 2,
    data: { train: 4_000, test: 3_000 },
    training: { learningRate },
    exchange: { strategy: 'partial', localSteps: 4, density: 0.05 },
    evaluation: { everySamples: 10_000, samples: 3_000 },
    target: { value: 1 },
    limits: { samples: 1e9, seconds: 3_600 },
  });
const endless = endlessRun(0.05);
/** The learning rate is low enough that the shared weights stay stable even if peers compete for the CPU. */
const calm = endlessRun(0.003);

interface PeerStart {
  readonly shard: number;
  readonly run?: Manifest;
  readonly join?: readonly string[];
  readonly listen?: string;
  readonly state?: string;
  readonly options?: readonly string[];
}

async function startPeer(start: PeerStart): Promise<BuiltMurmur> {
  const { shard, run = endless, join = [], listen = '/ip4/127.0.0.1/tcp/0', state, options = [] } = start;
  const file = await workplace.write('manifest.json', JSON.stringify(run));
  return workplace.start(
    ...['peer', '--json', '--run', file, '--shard', `${shard}`, '--listen', listen],
    ...join.flatMap((address) => ['--join', address]),
    ...(state === undefined ? [] : ['--state', workplace.path(state), '--checkpoint-seconds', '1']),
    ...options,
  );
}

const addressOf = async (peer: BuiltMurmur) => (await peer.told('listening')).addresses[0]!;
const nameOf = (peer: BuiltMurmur) => peer.event('listening')!.peer;
const ofType = <T extends PeerEvent['type']>(peer: BuiltMurmur, type: T) =>
  peer.events().filter((event): event is Extract<PeerEvent, { type: T }> => event.type === type);
const roundOf = (peer: BuiltMurmur) => ofType(peer, 'progress').at(-1)?.progress.round ?? 0;
/** Counts the other peers from which `peer` has applied updates. */
const acquaintancesOf = (peer: BuiltMurmur) =>
  Object.values(ofType(peer, 'progress').at(-1)?.progress.applied ?? {}).filter((count) => count > 0).length;
const reaches = (peer: BuiltMurmur, round: number) => until(() => roundOf(peer) >= round);
const gains = (peers: readonly BuiltMurmur[], rounds: number) =>
  Promise.all(peers.map((peer) => reaches(peer, roundOf(peer) + rounds)));

/** Stops all peers and checks that they finish with equal weights. */
async function endEqual(peers: readonly BuiltMurmur[]): Promise<PeerReport[]> {
  for (const peer of peers) peer.kill('SIGTERM');
  const reports: PeerReport[] = [];
  for (const peer of peers) {
    const { stderr } = await peer.ended;
    expect(stderr).toBe('');
    const { report } = peer.event('finished')!;
    expect([report.fingerprintHolds, report.invalidMessages]).toEqual([true, 0]);
    reports.push(report);
  }
  for (const { vector, fingerprint } of reports) {
    expect(vector).toEqual(reports[0]!.vector);
    expect(fingerprint).toBe(reports[0]!.fingerprint);
  }
  return reports;
}

const positionOf = (peer: BuiltMurmur, type: PeerEvent['type']) =>
  peer.events().findIndex((event) => event.type === type);

test('a peer that joins late or resumes from a checkpoint 700 rounds old loads a snapshot first', async () => {
  const survivor = await startPeer({ run: calm, shard: 0, options: TINY_LOG });
  const join = [await addressOf(survivor)];
  const restartable = { run: calm, shard: 1, state: 'old', join, options: TINY_LOG };
  const victim = await startPeer(restartable);
  await gains([survivor, victim], 30);
  await until(() => ofType(victim, 'checkpointed').length > 1);
  const state = (name: string) => joinPath(workplace.path('old'), name);
  await copyFile(state('checkpoint'), state('kept'));
  await gains([survivor, victim], 700);
  victim.kill('SIGKILL');
  await victim.ended;
  await copyFile(state('kept'), state('checkpoint'));
  await gains([survivor], 50);

  const back = await startPeer(restartable);
  await back.told('started');
  expect(positionOf(back, 'adopted')).toBeGreaterThanOrEqual(0);
  expect(positionOf(back, 'adopted')).toBeLessThan(positionOf(back, 'started'));
  expect(nameOf(back)).toBe(nameOf(victim));
  expect(back.event('restored')!.rounds).toBeGreaterThan(0);
  await gains([survivor, back], 50);

  const late = await startPeer({ run: calm, shard: 0, join, options: TINY_LOG });
  const first = await late.told('evaluation');
  expect(positionOf(late, 'adopted')).toBeGreaterThanOrEqual(0);
  expect(positionOf(late, 'adopted')).toBeLessThan(positionOf(late, 'evaluation'));
  expect(first.swarmSamples).toBeGreaterThan(2 * 700 * 4 * 16);
  // An untrained model gets one digit in ten right.
  expect(first.accuracy).toBeGreaterThan(0.5);
  await gains([survivor, back, late], 30);
  await endEqual([survivor, back, late]);
});

test('two peers converge to one model after a network split that outlasts their update logs', async () => {
  const wires: SeverableWire[] = [];
  onTestFinished(async () => {
    for (const wire of wires) await wire.close();
  });
  const peers: BuiltMurmur[] = [];
  const gates: string[] = [];
  for (let shard = 0; shard < 2; shard++) {
    const port = await freePort();
    const wire = await SeverableWire.to(port);
    wires.push(wire);
    gates.push(`/ip4/127.0.0.1/tcp/${wire.port}`);
    // The peers connect only through severable wires.
    const join = gates.slice(0, shard);
    const options = [...TINY_LOG, '--announce', gates[shard]!];
    peers.push(await startPeer({ shard, listen: `/ip4/127.0.0.1/tcp/${port}`, join, options }));
    await peers[shard]!.told('listening');
  }
  // Wait until the peers have met. Cutting earlier would leave two swarms that were never connected.
  await until(() => peers.every((peer) => acquaintancesOf(peer) === peers.length - 1));
  await gains(peers, 30);
  for (const wire of wires) wire.cut();
  await gains(peers, 900);
  for (const wire of wires) wire.restore();
  await until(() => peers.some((peer) => ofType(peer, 'adopted').length > 0));
  await gains(peers, 30);
  const [report] = await endEqual(peers);
  // At least one peer resends its updates, and so publishes under a second origin.
  const adopted = peers.flatMap((peer) => ofType(peer, 'adopted'));
  expect(adopted.some(({ putBack }) => putBack > 0)).toBe(true);
  expect(Object.keys(report!.vector).length).toBeGreaterThan(2);
});

test('an unusable state folder fails at startup with a one-line explanation', async () => {
  const alone = testManifest({ peers: 1, target: { value: 1 }, limits: { samples: 3_000 } });
  const peer = async (name: string, run = alone) => {
    const file = await workplace.write(`${name}.json`, JSON.stringify(run));
    return workplace.run('peer', '--run', file, '--listen', '/ip4/127.0.0.1/tcp/0', '--state', workplace.path('kept'));
  };
  const refusal = (line: RegExp) => ({ status: 2, stderr: expect.stringMatching(line) });
  // The peer misses its target. After a restart, it is already at its sample limit.
  expect(await peer('alone')).toMatchObject({ status: 3, stderr: '' });
  const again = await peer('alone');
  expect(again).toMatchObject({ status: 3, stderr: '' });
  expect(again.stdout).toMatch(/resumed from round \d+, after 3,\d+ local samples/);

  expect(await peer('other', { ...alone, seed: 6 })).toMatchObject(
    refusal(/^murmur: \S*kept\/checkpoint: seed is 6, but the checkpoint was written with 5; [^\n]+\n$/),
  );
  const file = workplace.path('kept/checkpoint');
  const bytes = await readFile(file);
  bytes[bytes.length >> 1]! ^= 1;
  await writeFile(file, bytes);
  expect(await peer('alone')).toMatchObject(
    refusal(/^murmur: \S*kept\/checkpoint: checkpoint: checksum: [^\n]+; [^\n]+\n$/),
  );
  const boot = await readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => '-');
  await writeFile(workplace.path('kept/lock'), `${process.pid} ${boot.trim()} ${hostname()}\n`);
  expect(await peer('alone')).toMatchObject(
    refusal(/^murmur: \S*kept\/lock: the folder is in use by process \d+ on \S+; [^\n]+\n$/),
  );
});
