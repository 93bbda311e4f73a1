/** @module-tag slow */
import { expect, test } from 'vitest';
import { type Failure, runCampaign, runLoopCampaign } from '../campaign/campaign.ts';
import { digitsWorkload } from '../campaign/digits-workload.ts';
import { drawSwarm } from '../campaign/draw-swarm.ts';
import { drawLoops } from '../campaign/own-loops/draw-loops.ts';
import { FaultyRun } from '../campaign/own-loops/faulty-run.ts';
import type { FinishedLoop } from '../campaign/own-loops/loop-checkers.ts';
import { LoopModel } from '../campaign/own-loops/loop-model.ts';
import { syntheticWorkload } from '../campaign/synthetic-workload.ts';
import { LoopWorld } from '../support/loop-world.ts';

/** A small part of what `npm run simulate` does. */
const SYNTHETIC_SEEDS = 12;
const REAL_SEEDS = 2;
/**
 * In these, a bad batch stalls the Adam of a fast peer or enters a first control variate, a partition puts
 * evaluations out of phase, an early pause makes a link seem dead, a bad batch changes few entries, non-IID shards
 * settle only as their learning rate reaches zero, a joiner's only neighbor leaves, and a site is too slow for the tail average.
 */
const HARD_SEEDS = [10048, 185100, 186028, 187091, 188044, 189050, 210059, 210149, 960044];

test('the invariants hold under random faults with synthetic gradients', async () => {
  const failures: Failure[] = [];
  const seeds = { first: 1, count: SYNTHETIC_SEEDS, step: 1 };
  const onFailure = (failure: Failure) => failures.push(failure);
  const passed = await runCampaign(syntheticWorkload, { seeds, onFailure, trace: null });
  expect(failures).toEqual([]);
  expect(passed).toBe(SYNTHETIC_SEEDS);
});

test('the invariants hold under random faults with real training', async () => {
  const failures: Failure[] = [];
  const seeds = { first: 1, count: REAL_SEEDS, step: 1 };
  const onFailure = (failure: Failure) => failures.push(failure);
  const workload = await digitsWorkload();
  await runCampaign(workload, { seeds, onFailure, trace: null });
  workload.components.compute.dispose();
  expect(failures).toEqual([]);
});

test.each(HARD_SEEDS)('the invariants of own loops hold under the faults of seed %i', async (first) => {
  const failures: Failure[] = [];
  const onFailure = (failure: Failure) => failures.push(failure);
  const passed = await runLoopCampaign({ seeds: { first, count: 1, step: 1 }, onFailure, trace: null });
  expect([passed, failures]).toEqual([1, []]);
});

test('most swarms of own loops stream, with every kind of model and with pauses', () => {
  const drawn = Array.from({ length: 200 }, (_, seed) => drawLoops(seed));
  const streamed = drawn.filter(({ loop }) => loop.streaming !== 'never');
  expect(streamed.length).toBeGreaterThan(drawn.length / 2);
  expect(new Set(streamed.map(({ model }) => model.kind))).toEqual(new Set(['dense', 'unused', 'frozen', 'sparse']));
  expect(streamed.some(({ faults }) => faults.some(({ kind }) => kind === 'pause'))).toBe(true);
});

test('a loop with `auto` switches to streaming when another peer joins it, and keeps its training', async () => {
  const auto = drawLoops(
    Array.from({ length: 200 }, (_, seed) => seed).find((seed) => drawLoops(seed).loop.streaming === 'auto')!,
  );
  const drawn = { ...auto, peers: 1, lateMs: 10_000, faults: [], speeds: null, loop: { ...auto.loop, budget: 750 } };
  const world = new LoopWorld();
  const model = new LoopModel(drawn.model);
  await world.run(async () => {
    const [{ loop, replica }] = (await new FaultyRun(world, drawn, model).run()) as [FinishedLoop];
    expect(loop.modes).toEqual([false, true]);
    expect(model.accuracy(loop.weights)).toBeGreaterThan(model.accuracy(replica) - 0.02);
  });
});

test('the same seed gives a byte-identical trace, and different seeds give varied swarms', async () => {
  const traceOf = async (first: number) => {
    const lines: string[] = [];
    const seeds = { first, count: 1, step: 1 };
    await runCampaign(syntheticWorkload, { seeds, onFailure: () => {}, trace: (line) => lines.push(line) });
    return lines.join('\n');
  };
  const first = await traceOf(7);
  const again = await traceOf(7);
  const other = await traceOf(8);
  expect(again).toBe(first);
  expect(other).not.toBe(first);
  expect(first).toMatch(/^ +\d+\.\d{6} s {2}fault {5}\{"kind":"/m);
  const swarms = Array.from({ length: 200 }, (_, seed) => drawSwarm(seed, syntheticWorkload.subject));
  expect(swarms.some(({ manifest }) => manifest.peers > 16)).toBe(true);
  const kinds = new Set(swarms.flatMap(({ faults }) => faults!.map(({ kind }) => kind)));
  expect([...kinds].sort()).toEqual(['block', 'crash', 'disconnect', 'freeze-disk', 'part', 'slow', 'start']);
  expect(new Set(swarms.map(({ manifest }) => manifest.exchange.strategy))).toEqual(
    new Set(['adaptive', 'partial', 'dense']),
  );
});
