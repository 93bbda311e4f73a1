import { describe, expect, test } from 'vitest';
import type { SyncConditions } from '../../../../peer/sync/rule/damped-sum.ts';
import { fairWeight } from '../../../../peer/sync/rule/fair-weight.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { LoopWorld } from '../../../support/loop-world.ts';
import { dot, layerOf, multipleOf } from './layer.ts';

const SIDE = 64;
const SIZE = SIDE ** 2;
const random = seededRandom(1);
const normals = (length: number) => Float32Array.from({ length }, () => random.normal());
const [target, noise] = [normals(SIZE), normals(20 * SIZE)];

type World = ConstructorParameters<typeof LoopWorld>;

/** Returns the final model. `stepOf` gets a weight, its position and a sample of the peer's noise. */
async function train(
  { peers, steps, link, ...init }: { peers: number; steps: number; link?: World[0] } & Partial<World[1]>,
  stepOf: (weight: number, at: number, noise: number) => number,
) {
  const model = { size: SIZE, shapes: [[SIDE, SIDE]], initial: 0, stepMs: 50, streaming: 'always' as const };
  const world = new LoopWorld(link, { ...model, ...init });
  await world.run(async () => {
    const loops = await world.joinAll(peers);
    const training = loops.map((loop, shard) => {
      const batches = seededRandom(shard);
      return loop.train(steps, () => {
        const { weights } = loop;
        const first = batches.below(noise.length - SIZE);
        for (let at = 0; at < SIZE; at++) weights[at]! += stepOf(weights[at]!, at, noise[first + at]!);
      });
    });
    await Promise.all(training);
    await Promise.all(loops.map((loop) => loop.finish()));
  });
  return world.loops[0]!.weights;
}

/** Trains on a noisy quadratic, and returns the final error relative to the initial one. */
async function errorOf(pull: number, swarm: Parameters<typeof train>[0]) {
  const weights = await train(swarm, (weight, at, noise) => pull * (0.01 * (target[at]! + 0.3 * noise) - weight));
  const error = weights.map((weight, at) => weight / 0.01 - target[at]!);
  return dot(error, error) / SIZE;
}

test('peers that cannot publish for a while do not overshoot afterward', async () => {
  expect(await errorOf(0.01, { peers: 4, steps: 300, stepMs: 10, link: { latencyMs: 1500 } })).toBeLessThan(0.01);
});

test('peers do not learn again what is in flight', async () => {
  const swarm = { peers: 8, steps: 60, maxSteps: 60, stepMs: 20, streaming: 'never', link: { latencyMs: 30 } } as const;
  expect(await errorOf(0.3, swarm)).toBeLessThan(0.021);
});

test('the unused rows of a table decay once, and not once per peer', async () => {
  const start = target.map((value) => 0.01 * value);
  const isUsed = (at: number) => at % 128 < 8;
  const table = { peers: 4, steps: 100, shapes: [[SIZE / 8, 8]], outputAxes: [null], start, budget: 90_000 };
  const weights = await train(table, (weight, at, noise) => -0.005 * weight + (isUsed(at) ? 0.01 * noise : 0));
  const unused = start.map((value, at) => (isUsed(at) ? 0 : value));
  expect(Math.abs(multipleOf(unused, weights) - 0.995 ** 100)).toBeLessThan(0.15);
});

/** Returns a layer that has synced some changes, and has an empty residual. */
function trainedLayer(conditions: Partial<SyncConditions>, changeOf = () => normals(SIZE)) {
  const layer = layerOf(SIDE, conditions);
  for (let pass = 0; pass < 30; pass++) {
    layer.sync(changeOf(), { isEdit: pass === 0 });
    layer.residual.fill(0);
  }
  return layer;
}

/** Returns the factor on the dominant change of a row that the peer trains for the first time. */
function factorOfRareRow(conditions: Partial<SyncConditions>): number {
  const { residual, sync } = trainedLayer(conditions, () => normals(SIZE).fill(0, 0, SIDE));
  const change = new Float32Array(SIZE).fill(1, 0, SIDE);
  sync(change.slice());
  return multipleOf(change, residual);
}

test('the change of a rarely trained row of a layer is summed, although it is dominant', () => {
  expect(factorOfRareRow({})).toBeGreaterThan(0.8);
});

describe('with non-IID shards', () => {
  test('a rarely trained row of a layer is averaged like the other rows', () => {
    expect(factorOfRareRow({ conflict: 1 })).toBeCloseTo(1 / 4, 1);
  });

  test('a replica adds none of its residual', () => {
    expect([0, 1].map((conflict) => trainedLayer({ conflict }).rule.lookahead[0])).toEqual([0.5, 0]);
  });

  test('a pass is centered on the shared weights if updates are dense', () => {
    const change = normals(SIZE);
    const shift = trainedLayer({ conflict: 1, oscillation: 1 }).sync(change.slice());
    expect(multipleOf(change, shift!)).toBeCloseTo(0.5);
  });

  test.each([
    ['adaptive', 3],
    ['linear', 1],
  ] as const)('%s steps have a weight of %i', (scaling, weight) => {
    const own = { steps: 1, batchSize: 32 };
    expect(fairWeight({ own, others: [own, own, own], scaling, conflict: 1 })).toBe(weight);
  });
});

test('Muon averages a direction that has the mean energy of the momentum', () => {
  const { rule, residual, sync } = trainedLayer({});
  const isInMomentum = (at: number) => at % SIDE < 32;
  rule.gradient = new Float32Array(32 * SIDE).map((_, at) => Number(at % SIDE === Math.floor(at / SIDE)));
  const change = normals(SIZE).map((value, at) => (isInMomentum(at) ? value : 0));
  sync(change.slice());
  expect(multipleOf(change, residual)).toBeLessThan(0.4);
});

test('a change is not identical to the top-k of other peers if they agree only in its small entries', () => {
  const { rule, sync } = trainedLayer({});
  const isSmall = (at: number) => at % 16 === 0;
  const change = normals(SIZE).map((value, at) => (isSmall(at) ? 0.5 * Math.sign(value) : value));
  const values = Int32Array.from(change, (value, at) => (isSmall(at) ? 2 ** 24 * Math.sign(value) : 0));
  rule.similarity.received({ positions: null, offset: 0, values }, { low: 0, high: SIZE });
  sync(change);
  expect(rule.state.measures.correlation).toBe(0);
});

test('sixteen peers sum more of the noise in a small block, because they pool it with the preceding blocks', () => {
  const [columns, rows] = [128, 16];
  const factorOfNoise = (matrixRows: number) => {
    const { residual, sync } = layerOf(columns, { members: 16 }, { rows, matrixRows });
    for (let pass = 0; pass < 8; pass++) sync(normals(rows * columns), { isEdit: pass === 0 });
    residual.fill(0);
    const change = normals(rows * columns);
    sync(change.slice());
    return multipleOf(change, residual);
  };
  expect(factorOfNoise(128) / factorOfNoise(rows)).toBeGreaterThan(1.5);
});
