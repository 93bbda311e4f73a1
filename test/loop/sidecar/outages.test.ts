import { describe, expect, test } from 'vitest';
import type { SidecarResult } from '../../../loop/sidecar/finishing/loop-ending.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';

/** On this link, `finish` takes about a second. */
const DELAYS_MS = [0, 60, 150, 300, 400, 600, 800, 1_200];

function withThreeLoops(body: (world: LoopWorld, loops: SimulatedLoop[]) => Promise<void>): Promise<void> {
  const world = new LoopWorld({ latencyMs: 20, bytesPerSecond: 5_000 }, { size: 2_000, streaming: 'never' });
  return world.run(async () => {
    const loops = await world.joinAll(3);
    await Promise.all(loops.map((loop) => loop.train(6)));
    await body(world, loops);
  });
}

const finishAll = (loops: readonly SimulatedLoop[]) => Promise.all(loops.map((loop) => loop.finish()));
const modelsOf = (results: readonly SidecarResult[]) => new Set(results.map(({ report }) => report.fingerprint)).size;

function expectOneModel(results: readonly SidecarResult[]): void {
  expect(results.map(({ isComplete }) => isComplete)).toEqual([true, true, true]);
  expect(modelsOf(results)).toBe(1);
}

describe.each(DELAYS_MS)('if a peer loses its connections %d ms into finishing', (delayMs) => {
  async function finishDuringOutage(world: LoopWorld, loops: SimulatedLoop[], outageMs: number) {
    const finishing = finishAll(loops);
    await world.pass(delayMs);
    world.hub.partition('p0');
    void world.pass(outageMs).then(() => world.hub.partition());
    return finishing;
  }

  test.each([300, 20_000])('all end with one model after an outage of %d ms', (outageMs) =>
    withThreeLoops(async (world, loops) => expectOneModel(await finishDuringOutage(world, loops, outageMs))),
  );

  test('peers that report a shared model have the same one, even if the others give up waiting', () =>
    withThreeLoops(async (world, loops) => {
      const results = await finishDuringOutage(world, loops, 45_000);
      expect(modelsOf(results.slice(1))).toBe(1);
      expect(modelsOf(results.filter(({ isComplete }) => isComplete))).toBeLessThanOrEqual(1);
    }));
});

test('a peer that trains on after the others have given it up reports that their models differ', () =>
  withThreeLoops(async (world, [unheard, ...others]) => {
    // The others hear nothing from it, but it receives their last status messages.
    world.hub.block(['p0'], ['p1', 'p2']);
    await world.pass(25_000);
    world.hub.block(['p0'], ['p1', 'p2']);
    const results = await finishAll(others);
    world.hub.block([], []);
    const result = await unheard!.finish(5);
    expect(modelsOf([...results, result])).toBe(2);
    expect([...results, result].map(({ isComplete }) => isComplete)).toEqual([false, false, false]);
    expect([...results, result].map(({ report }) => report.cutOff)).toEqual([false, false, true]);
    expect(unheard!.warnings).toContain('INCOMPLETE');
  }));

test('peers that cannot dial each other end with one model if their buffers are equal', () =>
  withThreeLoops(async (world, loops) => {
    world.hub.block(['p0', 'p1'], ['p0', 'p1']);
    await world.pass(60_000);
    expectOneModel(await finishAll(loops));
  }));
