import { describe, expect, test } from 'vitest';
import { partialResult } from '../../../loop/sidecar/finishing/partial-result.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';

test.each([
  [2, ['SWARM_INCOMPLETE', 'SWARM_INCOMPLETE'], [false, false]],
  [3, ['SWARM_INCOMPLETE', undefined, undefined], [false, true, false]],
])('if one of %i peers is cut off, only a majority has a result', (peers, codes, mains) => {
  const world = new LoopWorld();
  return world.run(async () => {
    const loops = await world.joinAll(peers, (shard) => ({ state: `state${shard}` }));
    await Promise.all(loops.map((loop) => loop.train(24)));
    world.hub.partition('p0');
    const results = await Promise.all(loops.map((loop) => loop.finish(30)));
    expect(results.map(({ report }) => partialResult(report, null)?.code)).toEqual(codes);
    expect(results.map(({ isMain }) => isMain)).toEqual(mains);
    for (const { error } of loops) expect(error).toBeLessThan(0.1);
  });
});

test('a site that starts late, or has left before a restart, is not missing', () => {
  const world = new LoopWorld();
  return world.run(async () => {
    const init = { peers: 2, shard: 0, state: 'state' };
    const first = await world.join('p0', init);
    await first.train(4);
    const late = await world.join('p1', { peers: 2, shard: 1, join: 'p0' });
    await Promise.all([first.train(10), late.train(10)]);
    for (const { sidecar } of [late, first]) await sidecar.leave('the test says so').then(() => sidecar.stop());
    const { report } = await (await world.join('p0', init)).finish(4);
    expect(partialResult(report, null)).toBeNull();
  });
});

test('a site that hangs before its first step is missing', () => {
  const world = new LoopWorld();
  return world.run(async () => {
    const [first] = await world.joinAll(2);
    expect((await first!.finish(50)).report.missingShards).toEqual([1]);
  });
});

interface Run {
  sign: number;
  away: number;
  back: number | null;
  jointSteps?: number;
  calmSteps?: number;
  sharesData?: boolean;
  splitsData?: boolean;
}

describe('a site that leaves', () => {
  const random = seededRandom(4);
  const target = Float32Array.from({ length: 500 }, () => random.normal());

  /** With a `sign` of -1, the second site pulls the weights the other way. Returns what each peer finds missing. */
  async function missingAfter({ sign, away, back, jointSteps = 60, calmSteps = 0, sharesData, splitsData }: Run) {
    const world = new LoopWorld(undefined, { peers: 2, size: target.length, initial: 0 });
    const train = (loop: SimulatedLoop, shard: number, steps: number) =>
      loop.train(steps, () => {
        for (const [at, value] of target.entries())
          loop.weights[at]! += 0.01 * (sign ** shard * value + 2 * random.normal() - loop.weights[at]!);
      });
    const missing: unknown[] = [];
    const finish = async (loops: SimulatedLoop[]) => {
      if (splitsData) for (const { sidecar } of loops) sidecar.status.mistakes.observe('shared-data');
      for (const { report } of await Promise.all(loops.map((loop) => loop.finish(0, null, sharesData))))
        missing.push(report.missingShards);
      for (const { sidecar } of loops) await sidecar.stop();
    };
    const start = (shard: number) => world.join(`p${shard}`, { peers: 2, shard, join: 'p0', state: `state${shard}` });
    await world.run(async () => {
      const [first, second] = await Promise.all([start(0), start(1)]);
      await Promise.all([train(first, 0, jointSteps), train(second, 1, jointSteps)]);
      // From here on, both sites agree, as they do once the model fits all data.
      if (calmSteps > 0) sign = 1;
      await Promise.all([train(first, 0, calmSteps), train(second, 1, calmSteps)]);
      await second.sidecar.leave('the test says so').then(() => second.sidecar.stop());
      await train(first, 0, away);
      if (back === null) {
        await finish([first]);
        return finish(await Promise.all([start(0), start(1)]));
      }
      const returned = await start(1);
      await Promise.all([train(first, 0, back), train(returned, 1, back)]);
      await finish([first, returned]);
    });
    return missing;
  }

  test('is missing if its data is non-IID, also when the job is repeated without a step', async () => {
    expect(await missingAfter({ sign: -1, away: 30, back: null })).toEqual([[1], [1], [1]]);
  });

  test('is not missing if it left before the skew could show, and has returned', async () => {
    expect(await missingAfter({ sign: 1, jointSteps: 5, away: 60, back: 3 })).toEqual([undefined, undefined]);
  });

  test('is missing for both peers if it has returned too late', async () => {
    expect(await missingAfter({ sign: -1, away: 40, back: 10 })).toEqual([[1], [1]]);
  });

  test.each([
    ['the conflict had faded when it left', { calmSteps: 150 }],
    ['its loop only seemed to share the data', { sharesData: true }],
  ])('is missing even if %s', async (_, run) => {
    expect((await missingAfter({ sign: -1, away: 40, back: 10, ...run }))[0]).toEqual([1]);
  });

  test.each([
    ['its data is like the other', { sign: 1, away: 100, back: 1 }],
    ['the loops split shared data', { sign: -1, away: 40, back: 10, sharesData: true, splitsData: true }],
    ['it was away for a few steps', { sign: -1, away: 5, back: 1 }],
    ['it has been back for long enough', { sign: -1, away: 30, back: 50 }],
  ])('is not missing if %s', async (_, run) => {
    expect(await missingAfter(run)).toEqual([undefined, undefined]);
  });
});

describe('a loop that is at step 48 when a site with other data finishes at step 160', () => {
  async function outlast({ splitsData = false, isStopped = false }) {
    const random = seededRandom(4);
    const target = Float32Array.from({ length: 500 }, () => random.normal());
    const world = new LoopWorld(undefined, { size: target.length, initial: 0 });
    const missing: unknown[] = [];
    /** The weights of the second site's replica along its own target. */
    const positions: number[] = [];
    await world.run(async () => {
      const loops = await world.joinAll(2, (shard) => ({ step: shard === 0 ? 120 : 8 }));
      const run = async (loop: SimulatedLoop, shard: number) => {
        const { sidecar, weights } = loop;
        if (splitsData) sidecar.status.mistakes.observe('shared-data');
        await loop.train(160 - loop.steps, () => {
          for (const [at, value] of target.entries())
            weights[at]! += 0.01 * ((-1) ** shard * value + 2 * random.normal() - weights[at]!);
        });
        expect(sidecar.status.isDone).toBe(isStopped && shard === 1);
        if (isStopped) sidecar.status.stop();
        missing.push((await loop.finish(0, null, splitsData)).report.missingShards);
        positions.push(-weights.reduce((sum, value, at) => sum + value * target[at]!, 0) / target.length);
      };
      await Promise.all(loops.map(run));
    });
    return { missing, countsLaterSteps: positions[0]! > 0.4 };
  }

  test('takes all its steps, and both peers find that site missing', async () => {
    expect(await outlast({})).toEqual({ missing: [[0], [0]], countsLaterSteps: true });
  });

  test('takes all its steps without a missing site if the loops split shared data', async () => {
    expect(await outlast({ splitsData: true })).toEqual({ missing: [undefined, undefined], countsLaterSteps: true });
  });

  test('does not spoil the model with steps after the run has been stopped', async () => {
    expect(await outlast({ isStopped: true })).toEqual({ missing: [undefined, undefined], countsLaterSteps: false });
  });
});
