import { describe, expect, test } from 'vitest';
import { HELLO_PROTOCOL } from '../../../protocols/hello/constants.ts';
import { failureOf } from '../../support/failures.ts';
import { guestOf } from '../../support/guest.ts';
import { testManifest } from '../../support/manifest.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

describe('the handshake on every connection', () => {
  test('admits peers of the same run once on each side, and forgets them on disconnect', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      const b = await guestOf(world, 'b');
      expect(a.connector.admits('b')).toBe(false);
      await a.network.dial('/simulated/b');
      await Promise.all([a.connector.handshake('b'), a.connector.handshake('b')]);
      await world.pass(1000);
      await a.connector.handshake('b');
      expect([a.happened, b.happened]).toEqual([
        ['b joined', 'admitted b'],
        ['a joined', 'admitted a'],
      ]);
      expect([a.connector.admits('b'), b.connector.admits('a')]).toEqual([true, true]);
      world.hub.cut('b');
      await world.until(() => !a.connector.admits('b'));
      expect(a.happened.slice(2)).toEqual(['b silent']);
      const again = await guestOf(world, 'b');
      await again.network.dial('/simulated/a');
      await world.until(() => a.connector.admits('b') && again.connector.admits('a'));
      expect(a.happened.slice(3)).toEqual(['b back', 'admitted b']);
    });
  });

  test('refuses peers of another run on both sides', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      const b = await guestOf(world, 'b', testManifest({ seed: 77 }));
      await a.network.dial('/simulated/b');
      const { failure } = await failureOf(a.connector.handshake('b'), 'MANIFEST_MISMATCH');
      expect(failure).toMatchObject({ peer: 'b', sections: ['seed'] });
      await world.pass(1000);
      expect([a.happened, b.happened]).toEqual([['refused b: MANIFEST_MISMATCH'], ['refused a: MANIFEST_MISMATCH']]);
      expect([a.connector.admits('b'), [...a.members.all()]]).toEqual([false, []]);
    });
  });

  test('refuses a peer that never answers, but does not report one that disconnected', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      await world.start('mute', (network) => network.handle(HELLO_PROTOCOL, { maxMessageBytes: 1000 }, () => {}));
      await world.start('gone', (network) => network.handle(HELLO_PROTOCOL, { maxMessageBytes: 1000 }, () => {}));
      await a.network.dial('/simulated/mute');
      await a.network.dial('/simulated/gone');
      await world.pass(100);
      world.hub.cut('gone');
      await world.pass(20_000);
      expect(a.happened).toEqual(['refused mute: TIMED_OUT']);
    });
  });
});

describe('a peer discovered through gossip', () => {
  test('is dialed immediately by the peer with the lower name, and later by the other', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      const b = await guestOf(world, 'b');
      const c = await guestOf(world, 'c');
      a.connector.dialer.dialPeer('b', ['/simulated/b']);
      b.connector.dialer.dialPeer('a', ['/simulated/a']);
      c.connector.dialer.dialPeer('a', ['/simulated/a']);
      await world.until(() => c.connector.admits('a') && b.connector.admits('a'));
      expect([a.dials, b.dials, c.dials]).toEqual([['/simulated/b at 0'], [], ['/simulated/a at 2000']]);
    });
  });

  test('is dialed at all its addresses even if one is malformed, with one dial at a time', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      await guestOf(world, 'b');
      const addresses = ['not an address', '/simulated/nobody', '/simulated/b', '/simulated/b'];
      a.connector.dialer.dialPeer('b', addresses);
      a.connector.dialer.dialPeer('b', addresses);
      await world.until(() => a.connector.admits('b'));
      const dials = () => a.dials.map((dial) => dial.split(' at ')[0]);
      expect(dials()).toEqual([`${addresses}`, ...addresses.slice(0, 3)]);
      a.connector.dialer.dialPeer('b', addresses);
      await world.pass(10_000);
      expect(a.dials).toHaveLength(4);
    });
  });

  test('is dialed again on its next status message', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      a.connector.dialer.dialPeer('b', ['/simulated/b']);
      await world.pass(60_000);
      await guestOf(world, 'b');
      expect(a.connector.admits('b')).toBe(false);
      a.connector.dialer.dialPeer('b', ['/simulated/b']);
      await world.until(() => a.connector.admits('b'));
    });
  });

  test('is dialed even if many other peers are unreachable, which are retried in turn', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      await guestOf(world, 'z');
      for (let n = 0; n < 100; n++) {
        a.members.admit(`dead-${n}`);
        a.members.onStatus(`dead-${n}`, statusOf(`dead-${n}`));
        a.members.disconnected(`dead-${n}`);
      }
      const redial = async () => {
        const before = a.dials.length;
        for (let tick = 0; tick < 20; tick++) {
          for (const { name, addresses } of a.members.lost()) a.connector.dialer.dialPeer(name, addresses);
          a.connector.dialer.dialPeer('z', ['/simulated/z']);
          await world.pass(3_000);
        }
        return new Set(a.dials.slice(before).map((dial) => dial.split(' at')[0])).size;
      };
      await redial();
      expect(a.connector.admits('z')).toBe(true);
      expect(await redial()).toBe(100);
    });
  });

  test('can be found by address alone, without counting as a failed dial', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await guestOf(world, 'a');
      await guestOf(world, 'b');
      a.connector.dialer.dialAddresses(['/simulated/b', '/simulated/nobody']);
      a.connector.dialer.dialAddresses(['/simulated/b']);
      await world.until(() => a.connector.admits('b'));
      await world.pass(20_000);
      expect(a.dials).toHaveLength(2);
      expect(
        ['/simulated/b', '/simulated/nobody'].filter((address) => a.connector.dialer.lastDialFailed(address)),
      ).toEqual([]);
    });
  });

  test('is not dialed after stop()', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      await guestOf(world, 'a');
      const b = await guestOf(world, 'b');
      b.connector.dialer.dialPeer('a', ['/simulated/a']);
      b.connector.stop();
      b.connector.dialer.dialPeer('c', ['/simulated/c']);
      await world.pass(10_000);
      expect(b.dials).toEqual([]);
    });
  });
});
