/** @module-tag slow */
import { expect, onTestFinished, test } from 'vitest';
import { testManifest } from '../support/manifest.ts';
import { flood } from '../support/strangers.ts';
import { type BuiltMurmur, type Ended, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
/** Size of the nonce that each side sends in the pre-shared key handshake. */
const NONCE_BYTES = 24;
const AT_LEAST = 500;
/** Rounds that each peer must complete during the flood. It cannot get this far without the other peer's updates. */
const ROUNDS = 200;

const roundOf = (peer: BuiltMurmur) =>
  peer.events().reduce((latest, event) => (event.type === 'progress' ? event.progress.round : latest), 0);

test('clients without the key that flood and stall receive only a nonce, and the peers keep training', async () => {
  const run = testManifest({ peers: 2, target: { value: 1 }, limits: { samples: 1e9, seconds: 100 } });
  const manifest = await workplace.write('manifest.json', JSON.stringify(run));
  await workplace.run('plan', 'small.mjs', '--out', 'other.json', '--key', 'swarm.key');
  const peer = ['peer', '--json', '--run', manifest, '--key', 'swarm.key', '--listen', '/ip4/127.0.0.1/tcp/0'];
  const first = workplace.start(...peer, '--shard', '0');
  const [address] = (await first.told('listening')).addresses;
  const second = workplace.start(...peer, '--shard', '1', '--join', address!);
  const peers = [first, second];
  let ended: Ended | undefined;
  void Promise.race(peers.map((each) => each.ended)).then((result) => (ended = result));
  const trainUntil = (condition: () => boolean) =>
    until(() => {
      if (ended !== undefined) throw new Error(`a peer has exited with status ${ended.status}: ${ended.stderr}`);
      return condition();
    });
  await trainUntil(() => peers.every((each) => roundOf(each) > 20));
  const strangers = flood(Number(/tcp\/(\d+)/.exec(address!)![1]));
  onTestFinished(strangers.end);
  const before = peers.map(roundOf);
  await trainUntil(
    () => strangers.opened() >= AT_LEAST && peers.every((each, index) => roundOf(each) > before[index]! + ROUNDS),
  );
  expect(strangers.mostTold()).toBeLessThanOrEqual(NONCE_BYTES);
});
