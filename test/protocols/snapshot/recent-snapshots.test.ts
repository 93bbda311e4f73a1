import { expect, test } from 'vitest';
import { KEEP_SNAPSHOT_MS, KEPT_SNAPSHOTS, SHARE_SNAPSHOT_MS } from '../../../protocols/snapshot/constants.ts';
import { RecentSnapshots } from '../../../protocols/snapshot/recent-snapshots.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import { failureOf } from '../../support/failures.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { encodedSnapshot } from '../../support/snapshot-transfers.ts';

/** Creates one-byte snapshots with a counter that stops while `frozen` is set. */
function counted(world: SimulatedWorld) {
  const state = { made: 0, frozen: false };
  const snapshots = new RecentSnapshots(world.clock, async () => {
    const number = ++state.made;
    await world.pass(100);
    return encodedSnapshot(Uint8Array.of(state.frozen ? 0 : number), []);
  });
  return { snapshots, state };
}

test('requests within SHARE_SNAPSHOT_MS share a snapshot, and later ones get a new one', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { snapshots, state } = counted(world);
    const [first, second] = await Promise.all([snapshots.current(), snapshots.current()]);
    expect(second).toBe(first);
    await world.pass(SHARE_SNAPSHOT_MS);
    expect(await snapshots.current()).toBe(first);
    await world.pass(1);
    expect((await snapshots.current()).bytes).toEqual(Uint8Array.of(2));
    expect(state.made).toBe(2);
  });
});

test('a request after invalidation gets a fresh snapshot, even while an older one is being created', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { snapshots } = counted(world);
    await snapshots.current();
    snapshots.invalidate();
    const during = snapshots.current();
    snapshots.invalidate();
    const after = snapshots.current();
    expect([await during, await after].map(({ bytes }) => bytes.subarray(0, 1)[0])).toEqual([2, 3]);
    expect((await snapshots.current()).bytes.subarray(0, 1)[0]).toBe(3);
  });
});

test('a snapshot is kept for KEEP_SNAPSHOT_MS after its last use', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { snapshots } = counted(world);
    const { hash } = await snapshots.current();
    await world.pass(KEEP_SNAPSHOT_MS - 1);
    expect(snapshots.find(hash)?.hash).toBe(hash);
    await world.pass(KEEP_SNAPSHOT_MS - 1);
    expect(snapshots.find(hash)?.hash).toBe(hash);
    await world.pass(KEEP_SNAPSHOT_MS + 1);
    expect(snapshots.find(hash)).toBe(null);
    expect(snapshots.find('00'.repeat(32))).toBe(null);
  });
});

test('only the newest KEPT_SNAPSHOTS are kept', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { snapshots } = counted(world);
    const hashes: string[] = [];
    for (let n = 0; n < KEPT_SNAPSHOTS + 2; n++) {
      hashes.push((await snapshots.current()).hash);
      await world.pass(SHARE_SNAPSHOT_MS + 1);
    }
    const kept = hashes.map((hash) => snapshots.find(hash) !== null);
    expect(kept).toEqual(hashes.map((_, n) => n >= hashes.length - KEPT_SNAPSHOTS));
  });
});

test('close() clears the cache, including pending snapshots, and leaves no timers', async () => {
  const world = new SimulatedWorld();
  await world.run(async () => {
    const { snapshots } = counted(world);
    const { hash } = await snapshots.current();
    await world.pass(SHARE_SNAPSHOT_MS + 1);
    const making = snapshots.current();
    snapshots.close();
    expect(snapshots.find(hash)).toBe(null);
    expect(snapshots.find((await making).hash)).toBe(null);
  });
  await failureOf(world.clock.run(new Promise(() => {})), 'TIMED_OUT');
  expect(world.clock.nowMs()).toBeLessThan(KEEP_SNAPSHOT_MS);
});

test('an identical snapshot replaces the cached one', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    const { snapshots, state } = counted(world);
    const { hash: former } = await snapshots.current();
    state.frozen = true;
    for (let n = 0; n < 3; n++) {
      await world.pass(SHARE_SNAPSHOT_MS + 1);
      await snapshots.current();
    }
    expect(snapshots.find(former)).not.toBe(null);
    expect(state.made).toBe(4);
  });
});

test('a failed snapshot is retried on the next request', () => {
  const world = new SimulatedWorld();
  return world.run(async () => {
    let tries = 0;
    const snapshots = new RecentSnapshots(world.clock, async () => {
      if (++tries === 1) throw new MurmurError({ code: 'STREAM_CLOSED', peer: 'p', problem: 'gone' });
      return encodedSnapshot(Uint8Array.of(1), []);
    });
    await failureOf(snapshots.current(), 'STREAM_CLOSED');
    expect((await snapshots.current()).bytes).toEqual(Uint8Array.of(1));
  });
});
