import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import type { Network } from '../../../../protocols/network.ts';
import { createLibp2pNetwork } from '../../../../protocols/transports/libp2p/network.ts';
import { formatSharedKey, KEY_BYTES, parseSharedKey } from '../../../../protocols/transports/libp2p/shared-key.ts';
import { sleep } from '../../../../src/system/clock.ts';
import { systemClock } from '../../../../src/system/system-clock.ts';
import { failureOf } from '../../../support/failures.ts';

const key = Uint8Array.from({ length: KEY_BYTES }, (_, i) => 7 * i);
const other = key.map((byte) => byte ^ 1);
const digits = Buffer.from(key).toString('hex');

describe('a shared key', () => {
  test('uses the IPFS key file format', () => {
    expect(formatSharedKey(key)).toBe(`/key/swarm/psk/1.0.0/\n/base16/\n${digits}\n`);
  });

  test.each([
    ['the file', formatSharedKey(key)],
    ['with the line ends of Windows', formatSharedKey(key).replaceAll('\n', '\r\n')],
    ['without its last line end', formatSharedKey(key).trim()],
    ['in base64', `/key/swarm/psk/1.0.0/\n/base64/\n${Buffer.from(key).toString('base64')}\n`],
    ['its last line alone', ` ${digits}\n`],
    ['in capitals', digits.toUpperCase()],
    ['in quotes, with its line ends written out', JSON.stringify(formatSharedKey(key))],
  ])('is read: %s', (_, text) => {
    expect(parseSharedKey(text)).toEqual(Buffer.from(key));
  });

  test.each([
    ['nothing', ''],
    ['too short', digits.slice(2)],
    ['too long', `${digits}00`],
    ['no hexadecimal digits', `g${digits.slice(1)}`],
    ['another kind of key', formatSharedKey(key).replace('psk/1', 'psk/2')],
    ['in a form that is not known', formatSharedKey(key).replace('base16', 'bin')],
    ['a key among other things', `the key is ${digits}`],
  ])('is refused: %s', (_, text) => {
    expect(parseSharedKey(text)).toBeNull();
  });
});

describe('a network with a key', () => {
  const started: Network[] = [];
  afterEach(() => Promise.all(started.splice(0).map((network) => network.stop())));

  async function start(sharedKey: Uint8Array, allowed: ReadonlySet<string> | null = null): Promise<Network> {
    const network = await createLibp2pNetwork({ listen: ['/ip4/127.0.0.1/tcp/0'], sharedKey, allowed });
    await network.start();
    started.push(network);
    return network;
  }

  test('accepts a peer with the same key', async () => {
    const one = await start(key);
    const two = await start(key);
    expect(await two.dial(one.addresses)).toBe(one.self);
  });

  test('does not connect to a peer that has another key', async () => {
    const one = await start(key);
    const two = await start(other);
    const dialing = two.dial(one.addresses, AbortSignal.timeout(1_000));
    expect((await failureOf(dialing, 'JOIN_FAILED')).message).toContain('the same key');
    expect([one.connected.size, two.connected.size]).toEqual([0, 0]);
  });

  test('connects only to peers on the allowlist, if there is one', async () => {
    const friend = await start(key);
    const stranger = await start(key);
    const one = await start(key, new Set([friend.self]));
    expect(await friend.dial(one.addresses)).toBe(one.self);
    await one.dial(stranger.addresses).catch(() => {});
    await stranger.dial(one.addresses).catch(() => {});
    expect([...one.connected]).toEqual([friend.self]);
    // The dialer notices the rejection a moment later.
    await expect.poll(() => stranger.connected.size).toBe(0);
  });

  test('sends a stranger only a random nonce, and keeps serving other peers', async () => {
    const one = await start(key);
    const two = await start(key);
    const port = Number(/tcp\/(\d+)/.exec(one.addresses[0]!)![1]);
    const stranger = connect(port, '127.0.0.1');
    let told = 0;
    stranger.on('data', (bytes) => (told += bytes.length));
    await once(stranger, 'connect');
    stranger.write('\x13/multistream/1.0.0\n\x07/noise\n');
    const ended = once(stranger, 'close');
    expect(await two.dial(one.addresses)).toBe(one.self);
    await Promise.race([ended, sleep(systemClock, 2_000)]);
    stranger.destroy();
    const nonceBytes = 24;
    expect(told).toBeLessThanOrEqual(nonceBytes);
  });
});
