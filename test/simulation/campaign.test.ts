import { expect, test } from 'vitest';
import { type Failure, runCampaign, runLoopCampaign } from '../campaign/campaign.ts';
import { digitsWorkload } from '../campaign/digits-workload.ts';
import { drawSwarm } from '../campaign/draw-swarm.ts';
import { syntheticWorkload } from '../campaign/synthetic-workload.ts';

/** A small part of what `npm run simulate` does. */
const SYNTHETIC_SEEDS = 40;
const REAL_SEEDS = 2;
const OWN_LOOP_SEEDS = [1, 2, 3, 4, 5, 6];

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

test.each(OWN_LOOP_SEEDS)('the invariants of own loops hold under the faults of seed %i', async (first) => {
  const failures: Failure[] = [];
  const onFailure = (failure: Failure) => failures.push(failure);
  const passed = await runLoopCampaign({ seeds: { first, count: 1, step: 1 }, onFailure, trace: null });
  expect([passed, failures]).toEqual([1, []]);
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
  const kinds = new Set(swarms.flatMap(({ faults }) => faults!.map(({ kind }) => kind)));
  expect([...kinds].sort()).toEqual(['block', 'crash', 'disconnect', 'freeze-disk', 'part', 'slow', 'start']);
  expect(new Set(swarms.map(({ manifest }) => manifest.exchange.strategy))).toEqual(
    new Set(['adaptive', 'partial', 'dense']),
  );
});
