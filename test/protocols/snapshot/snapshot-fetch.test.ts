import { describe, expect, test } from 'vitest';
import type { Channel } from '../../../protocols/network.ts';
import { encodeBlockSnapshot } from '../../../protocols/snapshot/block-snapshot.ts';
import { PIECE_BYTES } from '../../../protocols/snapshot/constants.ts';
import type { SnapshotHeader } from '../../../protocols/snapshot/snapshot-fetch.ts';
import type { SnapshotSourceInit } from '../../../protocols/snapshot/snapshot-source.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { joinPieces } from '../../../src/support/spool.ts';
import { failureOf } from '../../support/failures.ts';
import { cutAfter, largeSnapshot, largeSnapshotHash, meetReplica } from '../../support/replica-meeting.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import {
  encodedSnapshot,
  fetchFrom,
  serveReplica,
  snapshotBytes,
  snapshotSamples,
  snapshotVector,
  watched,
} from '../../support/snapshot-transfers.ts';
import { randomReplica } from '../../support/snapshots.ts';

/** Allowance for the bytes of a transfer other than the snapshot itself. */
const MAX_TALK_BYTES = 2_000;

describe('a snapshot', () => {
  test('arrives complete with its header, and leaves no stream open', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { fetch, invalid, network } = await meetReplica(world);
      const heads: SnapshotHeader[] = [];
      const progress: number[] = [];
      const replica = await fetch({
        wants: (head) => heads.push(head) > 0,
        onProgress: (received, total) => progress.push(received) && expect(total).toBe(largeSnapshot.length),
      });
      const head = {
        vector: snapshotVector,
        samples: snapshotSamples,
        snapshotBytes: largeSnapshot.length,
        snapshotHash: largeSnapshotHash,
      };
      expect(heads).toEqual([head]);
      expect(replica).toMatchObject(head);
      expect(Buffer.compare(replica!.bytes as Uint8Array, largeSnapshot)).toBe(0);
      expect(progress).toEqual([...progress].sort((a, b) => a - b));
      expect(progress).toHaveLength(Math.ceil(largeSnapshot.length / PIECE_BYTES));
      expect(progress.at(-1)).toBe(largeSnapshot.length);
      const overhead = network.traffic().bytesSent - largeSnapshot.length;
      expect(overhead).toBeLessThan(MAX_TALK_BYTES);
      expect(invalid).toEqual([]);
    });
  });

  test('of a real model matches the source', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { start, snapshot } = randomReplica(seededRandom(3), { size: 40_000, origins: 3, updates: 10 });
      const encoded = joinPieces(encodeBlockSnapshot(snapshot, start));
      const { fetch } = await meetReplica(world, {
        snapshot: async () => encodedSnapshot(encoded, snapshot.vector),
      });
      const replica = await fetch();
      expect(replica!.bytes).toEqual(encoded);
      expect(replica!.vector).toEqual(snapshot.vector);
    });
  });

  test('that is declined costs only its header', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { fetch, network, channels } = await meetReplica(world);
      expect(await fetch({ wants: () => false })).toBe(null);
      await world.pass(1_000);
      expect(network.traffic().bytesSent).toBeLessThan(MAX_TALK_BYTES);
      expect(channels).toHaveLength(1);
    });
  });

  test('resumes where its stream broke', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { network, receiver } = await meetReplica(world);
      const channels: Channel[] = [];
      let before = 0;
      const seen = watched(receiver, (channel) => {
        channels.push(channel);
        before = network.traffic().bytesSent;
      });
      let wanted = 0;
      const half = largeSnapshot.length / 2;
      const replica = await fetchFrom(
        's',
        { network: seen, clock: world.clock },
        { wants: () => ++wanted > 0, onProgress: cutAfter(half, channels) },
      );
      expect(Buffer.compare(replica!.bytes as Uint8Array, largeSnapshot)).toBe(0);
      expect([channels.length, wanted]).toEqual([2, 1]);
      const second = network.traffic().bytesSent - before;
      expect(second).toBeLessThan(half + MAX_TALK_BYTES);
      expect(second).toBeGreaterThan(half - 2 * PIECE_BYTES);
    });
  });

  test('is completed even if the source has a newer one by then', () => {
    const world = new SimulatedWorld({ latencyMs: 10, bytesPerSecond: 2 ** 18 });
    return world.run(async () => {
      let made = 0;
      const snapshot = async () => encodedSnapshot(made++ === 0 ? largeSnapshot : snapshotBytes(100));
      const { fetch, fetchAs, channels } = await meetReplica(world, { snapshot });
      const onProgress = cutAfter(2 ** 21, channels, () => void fetchAs('late'));
      const replica = await fetch({ onProgress });
      expect(Buffer.compare(replica!.bytes as Uint8Array, largeSnapshot)).toBe(0);
      expect(made).toBe(2);
    });
  });

  test.each([true, false])('that has expired at the source restarts only if the new one is wanted: %s', (wanted) => {
    const world = new SimulatedWorld();
    const others = snapshotBytes(2 ** 20, 'others');
    return world.run(async () => {
      const { fetch, channels, receiver } = await meetReplica(world);
      const restart = async () => {
        world.hub.cut('s');
        await world.pass(100);
        const again = await world.start('s', (network) => void serveReplica(network, world.clock, others));
        await receiver.dial(again.addresses[0]!);
      };
      const heads: number[] = [];
      const replica = await fetch({
        wants: (head) => heads.push(head.snapshotBytes) === 1 || wanted,
        onProgress: cutAfter(2 ** 20, channels, () => void restart()),
      });
      expect(heads).toEqual([largeSnapshot.length, others.length]);
      if (wanted) expect(Buffer.compare(replica!.bytes as Uint8Array, others)).toBe(0);
      else expect(replica).toBe(null);
    });
  });

  test.each<[string, Partial<SnapshotSourceInit>]>([
    ['between pieces', {}],
    ['while the source thinks', { snapshot: () => new Promise(() => {}) }],
    ['between tries', { admits: () => false }],
  ])('is abandoned immediately if the signal aborts %s', (_when, init) => {
    const world = new SimulatedWorld({ latencyMs: 10, bytesPerSecond: 1e6 });
    return world.run(async () => {
      const { fetch } = await meetReplica(world, init);
      const abort = new AbortController();
      const startMs = world.clock.nowMs();
      world.clock.after(1_500, () => abort.abort());
      const { failure } = await failureOf(fetch({ signal: abort.signal }), 'STREAM_CLOSED');
      expect(failure).toMatchObject({ peer: 's' });
      expect(world.clock.nowMs() - startMs).toBe(1_500);
    });
  });

  test('is not requested if the signal has already aborted', () => {
    const world = new SimulatedWorld();
    return world.run(async () => {
      const { fetch, channels } = await meetReplica(world);
      await failureOf(fetch({ signal: AbortSignal.abort() }), 'STREAM_CLOSED');
      await world.pass(1_000);
      expect(channels).toEqual([]);
    });
  });
});
