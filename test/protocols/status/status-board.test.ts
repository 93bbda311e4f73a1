import { describe, expect, test } from 'vitest';
import type { Network } from '../../../protocols/network.ts';
import {
  STATUS_COALESCE_MS,
  STATUS_EGRESS_SHARE,
  STATUS_INTERVAL_CAP_MS,
  STATUS_INTERVAL_MS_PER_PEER,
  STATUS_MAX_INTERVAL_MS,
  STATUS_MIN_INTERVAL_MS,
  STATUS_OVERHEAD_BYTES,
  STATUS_RATE,
  UNKNOWN_PEERS_STATUS_RATE,
} from '../../../protocols/status/constants.ts';
import { encodeStatus, type Status } from '../../../protocols/status/messages.ts';
import { StatusBoard } from '../../../protocols/status/status-board.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { statusOf } from '../../support/status.ts';

interface Posted {
  readonly network: Network;
  readonly board: StatusBoard;
  readonly received: { from: string; status: Status; atMs: number }[];
  readonly invalid: string[];
}

async function post(
  world: SimulatedWorld,
  name: string,
  compose = () => statusOf(name),
  knows = true,
  peers = 2,
): Promise<Posted> {
  const received: Posted['received'] = [];
  const invalid: string[] = [];
  let board!: StatusBoard;
  const network = await world.start(name, (network) => {
    board = new StatusBoard(
      { network, clock: world.clock },
      {
        topic: 'statuses',
        compose,
        peers: () => peers,
        isAdmitted: () => knows,
        receive: (from, status) => received.push({ from, status, atMs: world.clock.nowMs() }),
        onInvalid: (from, problem) => invalid.push(`${from}: ${problem}`),
      },
    );
    board.subscribe();
  });
  return { network, board, received, invalid };
}

/** Sets up the status boards of two connected peers. */
async function pair(world: SimulatedWorld): Promise<[Posted, Posted]> {
  const a = await post(world, 'a');
  const b = await post(world, 'b');
  await a.network.dial(b.network.addresses[0]!);
  return [a, b];
}

describe('a status board', () => {
  test('broadcasts immediately, and then at most every STATUS_MIN_INTERVAL_MS', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const [a, b] = await pair(world);
      // Add enough other traffic to make status messages negligible.
      b.network.handle('/bulk', { maxMessageBytes: 2 ** 30 }, () => {});
      const bulk = await a.network.open('b', '/bulk', { maxMessageBytes: 1 });
      a.board.start();
      void bulk.send(new Uint8Array(2 ** 24)).catch(() => {});
      await world.pass(10.5 * STATUS_MIN_INTERVAL_MS);
      expect(b.received.length).toBe(11);
      expect(b.received[0]).toMatchObject({ from: 'a', status: statusOf('a') });
      const gaps = b.received.slice(1).map(({ atMs }, i) => atMs - b.received[i]!.atMs);
      for (const gap of gaps) expect(gap).toBeCloseTo(STATUS_MIN_INTERVAL_MS, 0);
      expect(a.received).toEqual([]);
    });
  });

  test.each([
    ['a member', true, STATUS_RATE],
    ['strangers together', false, UNKNOWN_PEERS_STATUS_RATE],
  ])('rate-limits messages from %s and drops the excess undecoded', (_who, knows, { burst, perSecond }) => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await world.start('a');
      const b = await post(world, 'b', () => statusOf('b'), knows);
      await a.dial(b.network.addresses[0]!);
      const flood = (count: number) => {
        for (let n = 0; n < count; n++) a.publish('statuses', encodeStatus({ ...statusOf('a'), samples: n }));
      };
      flood(2 * burst);
      await world.pass(20);
      expect(b.received).toHaveLength(burst);
      await world.pass(980);
      flood(2 * burst);
      await world.pass(20);
      expect(b.received.length).toBeCloseTo(burst + perSecond, -1);
      expect(b.invalid).toEqual([]);
    });
  });

  test('backs off to STATUS_MAX_INTERVAL_MS if there is no other traffic', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const [a, b] = await pair(world);
      a.board.start();
      await world.pass(20 * STATUS_MAX_INTERVAL_MS);
      const gaps = b.received.slice(1).map(({ atMs }, i) => atMs - b.received[i]!.atMs);
      expect(gaps.at(-1)).toBeCloseTo(STATUS_MAX_INTERVAL_MS, 0);
      expect(b.received.length).toBeLessThan(25);
    });
  });

  test.each([
    [16, STATUS_MAX_INTERVAL_MS],
    [50, 50 * STATUS_INTERVAL_MS_PER_PEER],
    [1000, STATUS_INTERVAL_CAP_MS],
  ])('with %d mostly unconnected peers, backs off to %d ms', (peers, intervalMs) => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const a = await post(world, 'a', undefined, true, peers);
      const b = await post(world, 'b');
      await a.network.dial(b.network.addresses[0]!);
      a.board.start();
      await world.pass(10 * STATUS_INTERVAL_CAP_MS);
      const gaps = b.received.slice(1).map(({ atMs }, i) => atMs - b.received[i]!.atMs);
      expect(gaps.at(-1)).toBeCloseTo(intervalMs, 0);
    });
  });

  test('staggers the next messages after many peers announce at once', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const names = Array.from({ length: 20 }, (_, n) => `peer-${n}`);
      const hub = await post(world, 'hub');
      for (const name of names) {
        const { network, board } = await post(world, name);
        await network.dial(hub.network.addresses[0]!);
        board.start();
        await world.pass(1);
        board.announce();
      }
      await world.pass(1_000);
      hub.received.splice(0);
      await world.pass(STATUS_MAX_INTERVAL_MS);
      const heard = new Set(hub.received.map(({ atMs }) => Math.floor(atMs / (STATUS_MAX_INTERVAL_MS / 10))));
      expect(heard.size).toBeGreaterThan(5);
    });
  });

  test('keeps statuses within STATUS_EGRESS_SHARE of the egress, STATUS_OVERHEAD_BYTES included', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const [a, b] = await pair(world);
      b.network.handle('/bulk', { maxMessageBytes: 2 ** 20 }, (channel) => {
        void (async () => {
          for await (const _message of channel.messages());
        })();
      });
      const bulk = await a.network.open('b', '/bulk', { maxMessageBytes: 1 });
      a.board.start();
      // At 20 kB/s, a 1% budget covers less than one 400-byte message to two peers every 4 s.
      for (let second = 0; second < 200; second++) {
        await bulk.send(new Uint8Array(20_000));
        await world.pass(1000);
      }
      const cost = b.received.length * (encodeStatus(statusOf('a')).length + STATUS_OVERHEAD_BYTES) * 2;
      expect(cost / a.network.traffic().bytesSent).toBeLessThan(1.1 * STATUS_EGRESS_SHARE);
      expect(cost / a.network.traffic().bytesSent).toBeGreaterThan(0.5 * STATUS_EGRESS_SHARE);
    });
  });

  test('coalesces announcements within STATUS_COALESCE_MS', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const [a, b] = await pair(world);
      a.board.start();
      await world.pass(100);
      for (let n = 0; n < 5; n++) {
        a.board.announce();
        await world.pass(STATUS_COALESCE_MS / 10);
      }
      await world.pass(100);
      expect(b.received).toHaveLength(2);
      a.board.announce();
      await world.pass(100);
      expect(b.received).toHaveLength(3);
    });
  });

  test('still sends if announcements never stop', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const [a, b] = await pair(world);
      for (let n = 0; n < 20; n++) {
        a.board.announce();
        await world.pass(STATUS_COALESCE_MS / 2);
      }
      expect(b.received.length).toBeGreaterThanOrEqual(8);
      expect(b.received.length).toBeLessThanOrEqual(10);
    });
  });

  test('sends no final message after an identity clash', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const [a, b] = await pair(world);
      a.board.start();
      await world.pass(STATUS_MAX_INTERVAL_MS);
      const said = b.received.length;
      a.board.stop(false);
      a.board.stop();
      await world.pass(2 * STATUS_MAX_INTERVAL_MS);
      expect(b.received).toHaveLength(said);
    });
  });

  test('sends exactly one final message when it stops', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const [a, b] = await pair(world);
      a.board.start();
      a.board.announce();
      a.board.stop();
      a.board.stop();
      a.board.announce();
      await world.pass(10 * STATUS_MAX_INTERVAL_MS);
      expect(b.received).toHaveLength(2);
    });
  });

  test('attributes each message to its author, and drops malformed ones', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const [a, b] = await pair(world);
      a.network.publish('statuses', encodeStatus(statusOf('c')));
      a.network.publish('statuses', Uint8Array.of(0xc1));
      a.network.publish('statuses', encodeStatus(statusOf('a')));
      await world.pass(100);
      expect(b.received.map(({ status }) => status)).toEqual([statusOf('a'), statusOf('a')]);
      expect(b.invalid).toEqual([expect.stringMatching(/^a: status: body/)]);
    });
  });
});
