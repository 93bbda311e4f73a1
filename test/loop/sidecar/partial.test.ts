import { describe, expect, test } from 'vitest';
import { partialResult } from '../../../loop/sidecar/finishing/partial-result.ts';
import { GRACE_STEPS } from '../../../peer/membership/site-absences.ts';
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

interface Run {
  sign: number;
  away: number;
  back: number | null;
  jointSteps?: number;
  calmSteps?: number;
  sharesData?: boolean;
}

describe('a site that leaves', () => {
  const random = seededRandom(4);
  const target = Float32Array.from({ length: 500 }, () => random.normal());

  /** With a `sign` of -1, the second site pulls the weights the other way. Returns what each peer finds missing. */
  async function missingAfter({ sign, away, back, jointSteps = 60, calmSteps = 0, sharesData = false }: Run) {
    const world = new LoopWorld(undefined, { peers: 2, size: target.length, initial: 0 });
    const train = (loop: SimulatedLoop, shard: number, steps: number) =>
      loop.train(steps, () => {
        for (const [at, value] of target.entries())
          loop.weights[at]! += 0.01 * (sign ** shard * value + 2 * random.normal() - loop.weights[at]!);
      });
    const missing: unknown[] = [];
    const finish = async (loops: SimulatedLoop[]) => {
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
    ['it was away for a few steps', { sign: -1, away: 5, back: 1 }],
    ['it has been back for long enough', { sign: -1, away: 30, back: 50 }],
  ])('is not missing if %s', async (_, run) => {
    expect(await missingAfter(run)).toEqual([undefined, undefined]);
  });
});

describe('a loop that is at step 48 when another finishes at step 160', () => {
  /** The updates conflict for the 40 steps that both take, as those of IID shards sometimes do. */
  async function lastStepOf({ sharesData, steps }: { sharesData: boolean; steps: number }) {
    const random = seededRandom(4);
    const target = Float32Array.from({ length: 500 }, () => random.normal());
    const world = new LoopWorld(undefined, { size: target.length, initial: 0 });
    let [lastStep, hasIgnoredSkew] = [0, false];
    await world.run(async () => {
      const loops = await world.joinAll(2, (shard) => ({ step: shard === 0 ? 120 : 8 }));
      const run = async (loop: SimulatedLoop, shard: number) => {
        const { sidecar, weights } = loop;
        const pull = () => {
          for (const [at, value] of target.entries())
            weights[at]! += 0.01 * ((-1) ** shard * value + 2 * random.normal() - weights[at]!);
        };
        if (sharesData) sidecar.status.mistakes.observe('shared-data');
        while (loop.steps < (shard === 0 ? 160 : steps) && !sidecar.status.isDone) await loop.train(1, pull);
        if (shard === 1) [lastStep, hasIgnoredSkew] = [loop.steps, sidecar.hasIgnoredSkew];
        await loop.finish(0, null, sharesData);
      };
      await Promise.all(loops.map(run));
    });
    return { lastStep, hasIgnoredSkew };
  }

  test('takes all its steps if the data is shared', async () => {
    expect(await lastStepOf({ sharesData: true, steps: 160 })).toEqual({ lastStep: 160, hasIgnoredSkew: true });
  });

  test('ends soon after that step if it is longer, since its data then only seems to be shared', async () => {
    expect((await lastStepOf({ sharesData: true, steps: 400 })).lastStep).toBe(160 + GRACE_STEPS);
  });

  test('ends at once if it has data of its own', async () => {
    expect((await lastStepOf({ sharesData: false, steps: 160 })).lastStep).toBeLessThan(48 + 2 * GRACE_STEPS);
  });
});
