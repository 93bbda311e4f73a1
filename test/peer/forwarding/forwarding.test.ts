/** @module-tag slow */

import { mean } from 'd3-array';
import { expect, test } from 'vitest';
import { simulateNoisyLearners, simulateNoisyLoops } from '../../../benchmarks/noise-swarms.ts';
import type { BandwidthSettings } from '../../../protocols/transports/simulated/link-settings.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { LoopInit, SimulatedLoop } from '../../support/simulated-loops.ts';

const HOME = { bytesPerSecond: 30_000 };
const FAST = { bytesPerSecond: 5e6 };
const MODEL = { size: 30_000, shapes: [[8, 3_750]], initial: 0, stepMs: 200 };

function scenario(
  name: string,
  bandwidths: Record<string, BandwidthSettings>,
  body: (
    world: LoopWorld,
    join: (init?: (shard: number) => Partial<LoopInit>) => Promise<SimulatedLoop[]>,
  ) => Promise<void>,
) {
  test(name, () => {
    const world = new LoopWorld({ bandwidthOf: (peer) => bandwidths[peer] ?? HOME, pathOf: () => ({ latencyMs: 10 }) });
    return world.run(() => body(world, (init) => world.joinAll(4, (shard) => ({ ...MODEL, ...init?.(shard) }))));
  });
}

const forwardersOf = ({ events }: SimulatedLoop) =>
  events.flatMap((event) => (event.type === 'forwarding' ? [event.forwarder] : []));
const trainAll = (loops: readonly SimulatedLoop[], seconds: number, stepMs = MODEL.stepMs) =>
  Promise.all(loops.map((loop) => loop.train((1000 * seconds) / stepMs)));

/** Also checks that no peer has needed a snapshot, which would hide a lost update. */
async function expectOneModel(loops: readonly SimulatedLoop[]) {
  const results = await Promise.all(loops.map((loop) => loop.finish()));
  expect(results.map(({ isComplete }) => isComplete)).not.toContain(false);
  expect(new Set(results.map(({ report }) => report.fingerprint)).size).toBe(1);
  expect(loops.flatMap(({ events }) => events.filter(({ type }) => type === 'adopted'))).toEqual([]);
  return results.map(({ report }) => report);
}

test('eight homes upload each update once, and it is five times as large', async () => {
  const noise = { parameters: 300_000, steps: 100 };
  const homes = { peers: 8, stepMs: 200, latencyMs: 10, uplinkMbits: 0.2, downlinkMbits: 2 };
  const direct = await simulateNoisyLoops(noise, homes);
  const forwarded = await simulateNoisyLoops(noise, { ...homes, relayMbits: 20 });
  expect(forwarded.isOneModel).toBe(true);
  expect(mean(forwarded.sentPerSecond)!).toBeLessThan(1.3 * mean(forwarded.publishedPerSecond)!);
  expect(mean(forwarded.publishedPerSecond)!).toBeGreaterThan(5 * mean(direct.publishedPerSecond)!);
});

test('in gossip, no peer uploads more than its link carries', async () => {
  const link = { stepMs: 1_000, uplinkMbits: 0.2 };
  const { sentPerSecond, isOneModel } = await simulateNoisyLearners({ parameters: 60_000, steps: 60 }, 18, link);
  expect(isOneModel).toBe(true);
  expect(Math.max(...sentPerSecond)).toBeLessThan(25_000);
  expect(mean(sentPerSecond)!).toBeGreaterThan(5_000);
});

scenario(
  'equal homes use neither each other nor a relay with a small budget, and report their uplinks',
  { relay: FAST },
  async (world, join) => {
    await world.relay('relay', 50_000);
    const loops = await join();
    await trainAll(loops, 15);
    expect(loops.flatMap(forwardersOf)).toEqual([]);
    expect((await expectOneModel(loops)).map(({ limit }) => limit)).toEqual(Array(4).fill('uplink'));
  },
);

scenario('a well-connected member forwards within its budget', { p3: FAST }, async (world, join) => {
  const [budget, stepMs] = [300_000, 100];
  const loops = await join((shard) => (shard === 3 ? { budget, stepMs } : { stepMs }));
  await trainAll(loops, 25, stepMs);
  expect(loops.map(forwardersOf)).toEqual([['p3'], ['p3'], ['p3'], []]);
  expect((await expectOneModel(loops))[3]!.bytesSent).toBeLessThan((budget * world.clock.nowMs()) / 1000);
});

const congested = { p0: HOME };
scenario('brief congestion does not make an equal home a forwarder', congested, async (_, join) => {
  const loops = await join();
  await trainAll(loops, 15);
  congested.p0 = { bytesPerSecond: HOME.bytesPerSecond / 20 };
  await trainAll(loops, 3);
  congested.p0 = HOME;
  await trainAll(loops, 15);
  expect(loops.flatMap(forwardersOf)).toEqual([]);
});

const throttled = { p3: FAST, relay: FAST };
scenario('a member whose uplink slows down is given up for the relay', throttled, async (world, join) => {
  const loops = await join();
  await trainAll(loops, 15);
  await world.relay('relay', FAST.bytesPerSecond);
  throttled.p3 = HOME;
  await trainAll(loops, 25);
  expect(forwardersOf(loops[0]!)).toEqual(['p3', null, 'relay']);
  await expectOneModel(loops);
});

for (const [fault, strike] of Object.entries({
  crashes: ({ hub }: LoopWorld) => hub.cut('relay'),
  'falls silent': ({ hub }: LoopWorld) => hub.block(['relay'], ['p0', 'p1', 'p2', 'p3']),
  'falls silent toward one receiver': ({ hub }: LoopWorld) => hub.block(['relay'], ['p1']),
})) {
  scenario(`no update is lost if the relay ${fault}`, { relay: FAST }, async (world, join) => {
    await world.relay('relay', FAST.bytesPerSecond);
    const loops = await join();
    await trainAll(loops, 20);
    expect(loops.map(forwardersOf)).toEqual(Array(4).fill(['relay']));
    strike(world);
    await trainAll(loops, 35);
    expect(forwardersOf(loops[1]!)).toEqual(['relay', null]);
    await expectOneModel(loops);
  });
}

scenario('a peer that leaves delivers its last updates itself', { relay: FAST }, async (world, join) => {
  await world.relay('relay', FAST.bytesPerSecond);
  const [leaving, ...others] = await join();
  await trainAll([leaving!, ...others], 20);
  const { report } = await leaving!.sidecar.leave('the test says so');
  expect(leaving!.warnings).not.toContain('INCOMPLETE');
  for (const { applied } of await expectOneModel(others)) expect(applied['p0']).toBe(report.published);
});

test('a late joiner waits for the connection to a distant peer with a faster uplink', () => {
  const world = new LoopWorld({
    bandwidthOf: (peer) => (peer === 'p1' ? FAST : HOME),
    pathOf: (...ends) => ({ latencyMs: ends.includes('p1') && ends.includes('p3') ? 300 : 10 }),
  });
  return world.run(async () => {
    const loops = await world.joinAll(3, () => ({ ...MODEL, logBytes: 300_000 }));
    await trainAll(loops, 15);
    const [late] = await Promise.all([
      world.join('p3', { ...MODEL, initial: 1, peers: 4, shard: 3, join: 'p0' }),
      trainAll(loops, 15),
    ]);
    const downloads = late.events.filter((event) => event.type === 'adopted');
    expect(downloads.map(({ source }) => source)).toEqual(['p1']);
    const { footprint } = loops[0]!.events.findLast((event) => event.type === 'progress')!.progress;
    expect(footprint!.sentByKind.replica).toBeLessThan(10_000);
  });
});

scenario(
  'the report tells a slow downlink from slow steps',
  { p0: FAST, p1: FAST, p2: FAST, p3: { ...FAST, downBytesPerSecond: 100_000 } },
  async (_, join) => {
    const loops = await join();
    await trainAll(loops, 8);
    const limits = loops.map(({ events }) => events.findLast((event) => event.type === 'progress')!.progress.limit);
    expect(limits.slice(0, 3)).toEqual(Array(3).fill('compute'));
    expect(limits[3]).toBe('downlink');
  },
);
