import { describe, expect, test } from 'vitest';
import { MAX_TRANSFERS, MAX_TRIES, STALL_TIMEOUT_MS } from '../../../protocols/snapshot/constants.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { failureOf } from '../../support/failures.ts';
import { largeSnapshot, largeSnapshotHash, meetReplica } from '../../support/replica-meeting.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { encodedSnapshot } from '../../support/snapshot-transfers.ts';

describe('a source', () => {
  test('shares one snapshot among simultaneous receivers, and creates a new one later', () => {
    const world = new SimulatedWorld({ latencyMs: 10, bytesPerSecond: 1e8 });
    let made = 0;
    return world.run(async () => {
      const snapshot = async () => {
        made++;
        await world.pass(300);
        return encodedSnapshot(largeSnapshot);
      };
      const { fetch, fetchAs } = await meetReplica(world, { snapshot });
      const replicas = await Promise.all([fetch(), fetchAs('a'), fetchAs('b'), fetchAs('c')]);
      for (const replica of replicas) expect(Buffer.compare(replica!.bytes as Uint8Array, largeSnapshot)).toBe(0);
      expect(made).toBe(1);
      await world.pass(10_000);
      await fetchAs('d');
      expect(made).toBe(2);
    });
  });

  test(`serves ${MAX_TRANSFERS} at once; one more waits for its turn`, () => {
    const world = new SimulatedWorld({ latencyMs: 10, bytesPerSecond: 4e6 });
    return world.run(async () => {
      const { fetchAs } = await meetReplica(world);
      let served = 0;
      let most = 0;
      const counted = async (name: string) => {
        let started = false;
        const onProgress = () => {
          if (!started) most = Math.max(most, ++served);
          started = true;
        };
        const replica = await fetchAs(name, { onProgress });
        served--;
        return replica;
      };
      const names = Array.from({ length: MAX_TRANSFERS + 2 }, (_, n) => `r${n}`);
      for (const replica of await Promise.all(names.map(counted)))
        expect(replica!.snapshotHash).toBe(largeSnapshotHash);
      expect(most).toBe(MAX_TRANSFERS);
    });
  });

  test('that stays busy is abandoned after MAX_TRIES', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { fetch, fetchAs, channels } = await meetReplica(world, { snapshot: () => new Promise(() => {}) });
      for (let n = 0; n < MAX_TRANSFERS; n++) fetchAs(`r${n}`).catch(() => {});
      await world.pass(100);
      const { failure } = await failureOf(fetch(), 'STREAM_CLOSED');
      expect(failure).toMatchObject({ peer: 's', problem: expect.stringContaining('is busy') });
      expect(channels).toHaveLength(MAX_TRIES);
    });
  });

  test('serves one transfer per receiver, so a second one aborts the first', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { fetch, channels } = await meetReplica(world);
      let second: ReturnType<typeof fetch> | undefined;
      const first = fetch({
        onProgress: () => {
          second ??= fetch();
        },
      });
      expect((await first)!.snapshotHash).toBe(largeSnapshotHash);
      expect((await second)!.snapshotHash).toBe(largeSnapshotHash);
      expect(channels.length).toBeGreaterThan(2);
    });
  });

  test('rejects a peer until it is admitted', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      let admitted = false;
      const { fetch, network, invalid } = await meetReplica(world, { admits: () => admitted });
      await failureOf(fetch(), 'STREAM_CLOSED');
      expect(network.traffic().bytesSent).toBe(0);
      world.clock.after(2_000, () => {
        admitted = true;
      });
      expect((await fetch())!.snapshotHash).toBe(largeSnapshotHash);
      expect(invalid).toEqual([]);
    });
  });

  test('that temporarily fails to take a snapshot is retried', () => {
    const world = new SimulatedWorld();
    let asked = 0;
    return world.run(async () => {
      const { fetch } = await meetReplica(world, {
        snapshot: async () => {
          if (++asked < 3) throw new MurmurError({ code: 'TIMED_OUT', waitedFor: 'it', timeoutMs: 1, hint: 'wait' });
          return encodedSnapshot(largeSnapshot);
        },
      });
      expect((await fetch())!.snapshotHash).toBe(largeSnapshotHash);
    });
  });

  test('that stops aborts its transfers and rejects new ones', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { fetch, source, channels } = await meetReplica(world);
      let most = 0;
      const onProgress = (received: number) => {
        source.stop();
        most = received;
      };
      await failureOf(fetch({ onProgress }), 'STREAM_CLOSED');
      expect(channels).toHaveLength(MAX_TRIES);
      expect(most).toBeLessThan(largeSnapshot.length / 2);
    });
  });

  test('that crashes during a request is abandoned within the stall timeout', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { fetch, channels } = await meetReplica(world, { snapshot: () => new Promise(() => {}) });
      await failureOf(fetch(), 'TIMED_OUT');
      expect(channels).toHaveLength(MAX_TRIES);
      expect(world.clock.nowMs()).toBeGreaterThan(MAX_TRIES * STALL_TIMEOUT_MS);
      expect(world.clock.nowMs()).toBeLessThan((MAX_TRIES + 1) * STALL_TIMEOUT_MS);
    });
  });
});
