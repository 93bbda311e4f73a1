import { describe, expect, test } from 'vitest';
import { MAX_MENTIONED } from '../../../peer/membership/connector.ts';
import { BAN_MS } from '../../../peer/membership/peer-bans.ts';
import { HELLO_PROTOCOL } from '../../../protocols/hello/constants.ts';
import { failureOf } from '../../support/failures.ts';
import { formerOf, guestOf } from '../../support/guest.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

describe('a peer that misbehaves', () => {
  test('is banned after repeated violations, reported once, and readmitted when the ban expires', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      const b = await guestOf(world, 'b');
      await a.network.dial('/simulated/b');
      await world.until(() => a.connector.admits('b'));
      for (let n = 0; n < 50; n++) a.connector.recordViolation('b');
      expect([a.connector.admits('b'), a.network.connected.has('b')]).toEqual([false, false]);
      expect(a.happened.slice(2)).toEqual(['b silent', 'banned b']);
      await world.pass(100);
      expect(b.network.connected.has('a')).toBe(false);
      // Its messages are ignored, it is not dialed, and its connections are closed before the handshake.
      a.connector.onStatus('b', statusOf('b', { samples: 7 }));
      await world.pass(10_000);
      expect([a.dials.length, a.members.get('b')!.samples, a.members.isLive('b')]).toEqual([1, 0, false]);
      await failureOf(b.network.dial('/simulated/a'), 'JOIN_FAILED');
      expect([a.network.connected.has('b'), a.connector.admits('b')]).toEqual([false, false]);
      await world.pass(BAN_MS);
      await b.network.dial('/simulated/a');
      await world.until(() => a.connector.admits('b'));
      expect(a.happened.slice(4)).toEqual(['b back', 'admitted b']);
    });
  });

  test('is not redialed while it is banned', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      await guestOf(world, 'b');
      await a.network.dial('/simulated/b');
      await world.until(() => a.connector.admits('b'));
      a.members.onStatus('b', statusOf('b'));
      for (let n = 0; n < 50; n++) a.connector.recordViolation('b');
      await world.pass(100);
      const [{ name, addresses }] = a.members.lost() as [{ name: string; addresses: string[] }];
      a.connector.dialer.dialPeer(name, addresses);
      await world.pass(10_000);
      expect(a.dials).toHaveLength(1);
      await world.pass(BAN_MS);
      a.connector.dialer.dialPeer(name, addresses);
      await world.until(() => a.connector.admits('b'));
    });
  });

  test('by aborting handshakes and connections does not cause extra handshakes', () => {
    const world = new SimulatedWorld();
    let asked = 0;
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      await world.start('rude', (network) =>
        network.handle(HELLO_PROTOCOL, { maxMessageBytes: 1000 }, (channel) => {
          asked++;
          channel.abort();
        }),
      );
      for (let n = 0; n < 10; n++) {
        await a.network.dial('/simulated/rude');
        await world.pass(100);
        if (n < 9) a.network.disconnect('rude');
        await world.pass(10);
      }
      await world.pass(200_000);
      asked = 0;
      await world.pass(600_000);
      expect(asked).toBeGreaterThan(5);
      expect(asked).toBeLessThan(12);
    });
  });

  test('by never answering is retried with backoff and reported once', () => {
    const world = new SimulatedWorld();
    let asked = 0;
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      await world.start('mute', (network) => network.handle(HELLO_PROTOCOL, { maxMessageBytes: 1000 }, () => asked++));
      await a.network.dial('/simulated/mute');
      await world.pass(3_600_000 / 2);
      expect(a.happened).toEqual(['refused mute: TIMED_OUT']);
      expect(asked).toBeLessThan(40);
      expect(asked).toBeGreaterThan(20);
    });
  });

  test('by inventing peers makes this peer follow only a bounded number of them', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      await guestOf(world, 'b');
      const vectorOf = (batch: number) =>
        Array.from({ length: 50 }, (_, n) => [`ghost-${batch}-${n}/0000000000000001`, 2] as const);
      a.connector.onStatus('b', statusOf('b', { vector: vectorOf(0) }));
      await a.network.dial('/simulated/b');
      await world.until(() => a.connector.admits('b'));
      const mentions = () => a.happened.filter((each) => each.startsWith('mentioned'));
      expect(mentions()).toEqual([]);
      // Origins with no missing updates do not count toward the limit.
      const gone = Array.from({ length: 100 }, (_, n) => [`gone-${n}/0000000000000001`, 1] as const);
      a.connector.onStatus('b', statusOf('b', { vector: gone }));
      expect(mentions()).toEqual([]);
      for (let batch = 0; batch < 10; batch++) a.connector.onStatus('b', statusOf('b', { vector: vectorOf(batch) }));
      expect(new Set(mentions()).size).toBe(MAX_MENTIONED);
      a.connector.onStatus(
        'b',
        statusOf('b', {
          vector: [
            ['a/0000000000000001', 3],
            ['b/0000000000000001', 3],
          ],
        }),
      );
      expect(mentions().filter((each) => !each.includes('ghost'))).toEqual(['mentioned b']);
      // A peer also follows its own earlier origin if only other peers have those updates.
      a.connector.onStatus('b', statusOf('b', { vector: [[formerOf('a'), 3]] }));
      expect(mentions().filter((each) => !each.includes('ghost'))).toEqual(['mentioned b', 'mentioned a']);
    });
  });
});
