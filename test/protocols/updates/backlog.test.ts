import { describe, expect, test } from 'vitest';
import { SUBSCRIBER_STALL_TIMEOUT_MS } from '../../../protocols/updates/constants.ts';
import { originOf } from '../../support/labeled-frames.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { UpdateReader } from '../../support/update-reader.ts';
import { UpdateServer } from '../../support/update-server.ts';

describe('a feed', () => {
  test('that is slow does not slow down another, and alone determines the backlog', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const server = await UpdateServer.start(world, 's');
      const slow = new UpdateReader(world, await world.connected('slow', server.network), 's', {
        windowBytes: 500,
        takes: false,
      });
      const fast = new UpdateReader(world, await world.connected('fast', server.network), 's', { windowBytes: 500 });
      let rings = 0;
      const count = () => {
        rings++;
        server.source.progress.onNext(count);
      };
      server.source.progress.onNext(count);
      await world.until(() => slow.levels > 0 && fast.levels > 0);
      server.publish(originOf('s'), 200);
      await world.until(() => fast.received.length === 200);
      await world.pass(100);
      expect(slow.received).toHaveLength(5);
      expect(rings).toBeGreaterThan(0);
      expect(server.source.backlog(200, () => true, world.clock.nowMs())).toBe(200);
      expect(server.source.backlog(200, (peer) => peer === 'fast', world.clock.nowMs())).toBe(0);
      expect([server.source.hasAcknowledged('fast', 200), server.source.hasAcknowledged('slow', 1)]).toEqual([
        true,
        false,
      ]);
      for (let n = 0; n < 5; n++) slow.feed.consumed(originOf('s'), 100);
      await world.pass(100);
      expect(server.source.backlog(200, () => true, world.clock.nowMs())).toBe(195);
      slow.end.abort();
      await slow.running;
      await world.pass(100);
      expect(server.source.backlog(200, () => true, world.clock.nowMs())).toBe(0);
      expect(server.source.hasAcknowledged('nobody', 0)).toBe(false);
    });
  });

  test('that acknowledges nothing for SUBSCRIBER_STALL_TIMEOUT_MS is excluded from the backlog until it resumes', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const server = await UpdateServer.start(world, 's');
      const stalled = new UpdateReader(world, await world.connected('r', server.network), 's', {
        windowBytes: 500,
        takes: false,
      });
      await world.until(() => stalled.levels === 1);
      server.publish(originOf('s'), 50);
      await world.until(() => stalled.received.length === 5);
      const backlog = () => server.source.backlog(50, () => true, world.clock.nowMs());
      expect(backlog()).toBe(50);
      await world.pass(SUBSCRIBER_STALL_TIMEOUT_MS - 1);
      expect(backlog()).toBe(50);
      await world.pass(1);
      expect(backlog()).toBe(0);
      stalled.feed.consumed(originOf('s'), 100);
      stalled.feed.acknowledge();
      await world.pass(100);
      expect(backlog()).toBe(49);
      stalled.end.abort();
      await stalled.running;
    });
  });

  test('with another scope does not affect the backlog', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const server = await UpdateServer.start(world, 's');
      server.publish(originOf('s'), 5);
      const reader = new UpdateReader(world, await world.connected('r', server.network), 's', { scope: ['a'] });
      await world.until(() => reader.levels === 1);
      expect(server.source.backlog(5, () => true, world.clock.nowMs())).toBe(0);
      expect(server.source.hasAcknowledged('r', 0)).toBe(false);
    });
  });

  test('is not waited for until it has caught up once', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const server = await UpdateServer.start(world, 's');
      server.publish(originOf('s'), 200);
      const client = await world.connected('r', server.network);
      const reader = new UpdateReader(world, client, 's', { windowBytes: 500, takes: false });
      const backlog = () => server.source.backlog(server.head(originOf('s')), () => true, world.clock.nowMs());
      await world.until(() => reader.received.length === 5);
      expect(backlog()).toBe(0);
      while (reader.levels === 0) {
        reader.feed.consumed(originOf('s'), 100);
        await world.pass(30);
      }
      server.publish(originOf('s'), 210);
      await world.pass(100);
      expect(backlog()).toBeGreaterThanOrEqual(10);
    });
  });

  test.each([
    ['earlier origins of the source', [originOf('s', 2), originOf('s', 3)]],
    ['origins of other peers', [originOf('a'), originOf('b')]],
  ])("acknowledges the source's own updates on time, despite idle %s", (_, idle) => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const server = await UpdateServer.start(world, 's');
      for (const origin of idle) server.publish(origin, 3);
      const client = await world.connected('r', server.network);
      const reader = new UpdateReader(world, client, 's', { scope: ['a', 'b', 's'], ackEvery: 1 });
      await world.until(() => reader.levels > 0);
      for (let published = 1; published <= 3; published++) {
        server.publish(originOf('s'), published);
        await world.pass(100);
        expect(server.source.backlog(published, () => true, world.clock.nowMs())).toBe(0);
      }
    });
  });

  test('acknowledges after half a window at the latest, so that it cannot deadlock with the source', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const server = await UpdateServer.start(world, 's');
      const client = await world.connected('r', server.network);
      const reader = new UpdateReader(world, client, 's', { windowBytes: 500, ackEvery: 1000 });
      await world.until(() => reader.levels > 0);
      server.publish(originOf('s'), 200);
      await world.until(() => reader.received.length === 200);
      expect(server.source.backlog(200, () => true, world.clock.nowMs())).toBeGreaterThan(0);
      reader.feed.acknowledge();
      await world.pass(100);
      expect(server.source.backlog(200, () => true, world.clock.nowMs())).toBe(0);
    });
  });
});
