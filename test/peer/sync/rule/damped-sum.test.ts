import { describe, expect, test } from 'vitest';
import { addDamped } from '../../../../peer/sync/rule/accumulate-job.ts';
import { blocksOf, matrixViewOf } from '../../../../peer/sync/rule/blocks.ts';
import { DampedSum } from '../../../../peer/sync/rule/damped-sum.ts';
import { dominantPart, pooledLength } from '../../../../peer/sync/rule/dominant-part.ts';
import { matrixOf } from '../../../../src/kernels/matrices.ts';
import { withWorkspace } from '../../../../src/kernels/workspace.ts';
import { seededRandom } from '../../../../src/support/random.ts';
import { LoopWorld } from '../../../support/loop-world.ts';
import { differenceOf, dot, layerOf, multipleOf, vectorsOf } from './layer.ts';

const SIDE = 96;
const SIZE = SIDE ** 2;
const random = seededRandom('damped sum');
const normals = (length: number) => Float32Array.from({ length }, () => random.normal());

describe.each([SIDE, 520])('the dominant part of a matrix with %i rows', (side) => {
  const [left, right, noise] = [normals(side), normals(side), normals(side ** 2)];
  const spike = noise.map((_, at) => left[Math.floor(at / side)]! * right[at % side]!);
  const partOf = (change: Float32Array, rows: Float32Array | null = null) =>
    withWorkspace(() => {
      const gradient = rows && matrixOf(rows, side);
      return dominantPart(differenceOf(change, side), {
        knee: gradient ? 0.15 : 0.75,
        gradient,
        seed: 1,
      }).values.slice();
    });

  test.each([1e-9, 1, 1e6])('holds a strong direction and little noise, at a scale of %f', (scale) => {
    const part = partOf(spike.map((value, at) => scale * (5 * value + noise[at]!)));
    expect(multipleOf(spike, part) / 5 / scale).toBeCloseTo(1, 1);
    expect(Math.abs(multipleOf(noise, part) / scale)).toBeLessThan(0.3);
  });

  test('of a change of rank 1 is that change', () => {
    expect(multipleOf(spike, partOf(spike))).toBeCloseTo(1, 1);
  });

  test('follows the gradient if there is one', () => {
    const other = noise.map((_, at) => left[Math.floor(at / side)]! * noise[at % side]!);
    const gradient = spike.subarray(0, 8 * side);
    expect(multipleOf(spike, partOf(spike, gradient))).toBeCloseTo(1, 1);
    expect(multipleOf(other, partOf(other, gradient))).toBeLessThan(0.1);
  });
});

describe('a block of 16 rows that is pooled with the preceding blocks of its matrix', () => {
  const columns = 128;
  const draw = seededRandom('pooled blocks');
  const sample = (length: number) => Float32Array.from({ length }, () => draw.normal());
  const inputs = sample(columns);
  const newPool = () => ({ factor: new Float32Array(pooledLength(columns)), rows: 128 });

  /** Returns how much of the shared direction and of the noise is in the dominant part of the last block. */
  function sharesOf(scales: number[], pooled: ReturnType<typeof newPool> | null, rows = 16) {
    const shares = scales.map((scale, seed) => {
      const [outputs, noise] = [sample(rows), sample(rows * columns)];
      const signal = noise.map((_, at) => outputs[Math.floor(at / columns)]! * inputs[at % columns]!);
      const change = signal.map((value, at) => scale * (value + noise[at]!));
      const part = withWorkspace(() =>
        dominantPart(differenceOf(change, columns), { knee: 0.75, gradient: null, seed, pooled }).values.slice(),
      );
      const rest = part.map((value, at) => value / scale - signal[at]!);
      return { signal: multipleOf(signal, part) / scale, noise: multipleOf(noise, rest) };
    });
    return shares.at(-1)!;
  }

  test('has the shared direction in its dominant part, and about as little noise as a block of 64 rows', () => {
    const scales = Array<number>(8).fill(1);
    const [alone, tall, pooled] = [sharesOf([1], null), sharesOf([1], null, 64), sharesOf(scales, newPool())];
    expect(pooled.signal).toBeCloseTo(1, 1);
    expect(pooled.noise).toBeLessThan((alone.noise + tall.noise) / 2);
  });

  test('is not affected by the scale of those blocks', () => {
    const { signal, noise } = sharesOf([1, 1, 1, 1, 1, 1e6, 1e6, 1e-6], newPool());
    expect(signal).toBeCloseTo(1, 1);
    expect(noise).toBeLessThan(0.4);
  });
});

test.each([
  ['a convolution', [64, 32, 3, 3], 'first', 288, 1],
  ['a convolution with its outputs last', [3, 3, 32, 64], 'last', 64, 1],
  ['a stack of experts', [8, 128, 64], undefined, 64, 8],
  ['a projection to attention heads', [256, 4, 64], 'last', 256, 1],
  ['a bias', [1, 100], undefined, 1, 1],
] as const)('%s is split into matrices', (_, shape, outputAxis, columns, matrices) => {
  const size = shape.reduce((product: number, side) => product * side, 1);
  const tensor = { name: 'w', shape: [...shape], outputAxis, probe: [], offset: 0, size };
  const view = matrixViewOf({ ...tensor, precision: 'float32' });
  expect([view.columns, size / view.entries]).toEqual([columns, matrices]);
});

test('blocks end at cut rows, and between stacked matrices', () => {
  const blocks = [
    ...blocksOf({ low: 100, high: 200, columns: 10, entries: 50, isVector: false }, { low: 113, high: 175 }),
  ];
  expect(blocks).toEqual([
    { low: 113, high: 120, columns: 7, firstRow: 1 },
    { low: 120, high: 150, columns: 10, firstRow: 2 },
    { low: 150, high: 170, columns: 10, firstRow: 5 },
    { low: 170, high: 175, columns: 5, firstRow: 7 },
  ]);
});

describe.each(['never', 'auto'] as const)('four peers (streaming: %s)', (streaming) => {
  const [start, target] = [normals(SIZE), normals(SIZE)];

  /** Returns the change of the final model. */
  async function train(steps: number, stepOf: (weight: number, at: number, shard: number, step: number) => number) {
    const init = { size: SIZE, shapes: [[SIDE, SIDE]], start, initial: 0, stepMs: 50, streaming };
    const world = new LoopWorld(undefined, init);
    await world.run(async () => {
      const loops = await world.joinAll(4);
      await Promise.all(
        loops.map((loop, shard) => {
          const { weights } = loop;
          return loop.train(steps, () => {
            const step = loop.steps;
            weights.set(weights.map((weight, at) => weight + stepOf(weight, at, shard, step)));
          });
        }),
      );
      await Promise.all(loops.map((loop) => loop.finish()));
    });
    return world.loops[0]!.weights.map((weight, at) => weight - start[at]!);
  }

  test('apply a weight decay once', async () => {
    expect(1 + multipleOf(start, await train(40, (weight) => -0.01 * weight))).toBeCloseTo(0.99 ** 40, 1);
  });

  test('apply a common edit once, although it is too small to be a jump', async () => {
    const change = await train(40, (_, at, __, step) => 1e-3 * (random.normal() + (step === 21 ? 7 * target[at]! : 0)));
    expect(Math.abs(multipleOf(target, change) / 7e-3 - 1)).toBeLessThan(0.25);
  });

  test('converge if each of them nearly does in every step', async () => {
    const change = await train(60, (weight, at) => 0.8 * (start[at]! + target[at]! - weight));
    const error = change.map((value, at) => value - target[at]!);
    expect(dot(error, error) / SIZE).toBeLessThan(1e-3);
  });

  test('keep the steps of a head that only one of them trains', async () => {
    const change = await train(60, (_, at, shard) => (shard === 0 ? 1e-3 * target[at]! : 0));
    expect(multipleOf(target, change) / 60e-3).toBeGreaterThan(0.8);
  });
});

test.each([
  [50, 10_000],
  [50, 40_000],
  [6, 400_000],
  [12, 400_000],
])('two peers with the same %i steps and a budget of %i do not overshoot', (steps, budget) => {
  const init = { size: 2 ** 17, shapes: [[512, 256]], initial: 0, stepMs: 50, budget, overlapsSync: true };
  const world = new LoopWorld(undefined, { ...init, streaming: 'always' });
  const pull = (weights: Float32Array) => {
    for (let at = 0; at < weights.length; at++) weights[at]! += (steps < 50 ? 0.6 : 0.2) * (0.01 - weights[at]!);
  };
  return world.run(async () => {
    const loops = await world.joinAll(2);
    await Promise.all(loops.map((loop) => loop.train(steps, () => pull(loop.weights))));
    await Promise.all(loops.map((loop) => loop.finish()));
    expect(loops[0]!.weights.reduce((sum, value) => sum + value) / init.size / 0.01).toBeCloseTo(1, 0.7);
  });
});

test.each([
  { latencyMs: 60, pauseMs: 5 },
  { latencyMs: 30, pauseMs: 30 },
])('a small model settles within 60 steps although updates are late: %o', ({ latencyMs, pauseMs }) => {
  const world = new LoopWorld({ latencyMs, jitterMs: latencyMs }, { size: 300, initial: 3, stepMs: 20, pauseMs });
  return world.run(async () => {
    const loops = await world.joinAll(3);
    await Promise.all(loops.map((loop) => loop.finish(60)));
    expect(loops[0]!.error).toBeLessThan(0.01);
  });
});

test('a common edit counts once at the end, even if only the other peer has published its half', () => {
  const { rule, residual, sync } = layerOf(1, { members: 2 });
  sync(Float32Array.of(40), { isEdit: true });
  rule.sharing.recordUpdate('received', { positions: null, offset: 0, values: Int32Array.of(20) });
  sync(Float32Array.of(0), { finalOthers: 1 });
  expect(residual[0]).toBe(20);
});

describe('the factor on a direction', () => {
  const [left, right] = [normals(SIDE), normals(SIDE)];
  const spike = Float32Array.from({ length: SIZE }, (_, at) => left[Math.floor(at / SIDE)]! * right[at % SIDE]!);

  /** Syncs noise and a spike, after an update that has published this fraction of the residual's energy. */
  function factorsOf({ members = 4, published = 1, strength = 3, isOrthogonalized = false, conflict = 0 }) {
    const { rule, residual, sync } = layerOf(SIDE, { members, conflict });
    const noise = normals(SIZE);
    sync(
      normals(SIZE).map((value) => value * Math.hypot(1, strength)),
      { isEdit: true },
    );
    residual.set(residual.map((value) => value * Math.sqrt(1 - published)));
    const before = residual.slice();
    rule.gradient = isOrthogonalized ? spike.slice(0, 8 * SIDE) : null;
    sync(noise.map((value, at) => value + strength * spike[at]!));
    const added = residual.map((value, at) => value - before[at]!);
    return { dominant: multipleOf(spike, added) / strength, flat: multipleOf(noise, added) };
  }

  test('is that of a mean if it is strong, also on a slow link', () => {
    for (const published of [1, 0.25]) expect(factorsOf({ published }).dominant).toBeCloseTo(1 / 4, 1);
  });

  test('rises on a slow link if it is only moderately strong', () => {
    const [fast, slow] = [1, 0.1].map((published) => factorsOf({ published, strength: 0.4 }).dominant);
    expect(slow! / fast!).toBeGreaterThan(1.5);
  });

  test('does not rise on a slow link if sixteen peers together publish enough', () => {
    const [fast, slow] = [1, 0.25].map((published) => factorsOf({ members: 16, published, strength: 0.4 }).dominant);
    expect(slow! / fast!).toBeLessThan(1.3);
  });

  test('is divided by the root of the published fraction under Muon', () => {
    expect(factorsOf({ isOrthogonalized: true }).dominant).toBeCloseTo(1 / 4, 1);
    expect(factorsOf({ isOrthogonalized: true, published: 0.25 }).dominant).toBeCloseTo(1 / 2, 1);
  });

  test('is divided by the root of the published fraction with non-IID shards', () => {
    expect(factorsOf({ conflict: 1, published: 0.25 }).dominant).toBeCloseTo(1 / 2, 1);
  });

  test.each([
    ['under Muon', { isOrthogonalized: true }],
    ['with non-IID shards', { conflict: 1 }],
  ])('stays below 1 if it is weak %s, and is above 1 otherwise', (_, setting) => {
    expect(factorsOf({}).flat).toBeGreaterThan(1.1);
    expect(factorsOf(setting).flat).toBeLessThan(1);
  });
});

test('the residual of a large swarm decays, although its replicas add more than all of it', () => {
  const { rule, residual, sync } = layerOf(SIDE, { members: 64 });
  for (let pass = 0; pass < 3; pass++) {
    residual.fill(0);
    sync(normals(SIZE));
  }
  const before = residual.slice();
  sync(new Float32Array(SIZE));
  expect(rule.lookahead[0]).toBeCloseTo(2);
  expect(multipleOf(before, residual)).toBeCloseTo(0.95);
});

test.each([
  { members: 4, isEdit: false, multiple: 0.5 },
  { members: 16, isEdit: false, multiple: 1 },
  { members: 16, isEdit: true, multiple: 16 },
])('the final model gets a multiple of the mean residual: %o', ({ members, isEdit, multiple }) => {
  const { residual, sync } = layerOf(SIDE, { members });
  sync(normals(SIZE), { isEdit: true });
  residual.fill(0);
  sync(normals(SIZE), { isEdit });
  const before = residual.slice();
  sync(new Float32Array(SIZE), { finalOthers: members - 1 });
  expect(members * multipleOf(before, residual)).toBeCloseTo(multiple, 1);
});

describe('a rare row of a table', () => {
  const [rows, columns, unit] = [512, 4, 2 ** -24];

  /** Returns a sync that changes two rows and returns their factors. Another peer has just changed the first of them. */
  function sharedTable() {
    const tensor = { name: 'table', shape: [rows, columns], size: rows * columns, offset: 0, probe: [] };
    const rule = new DampedSum({ ...tensor, precision: 'float32' }, unit);
    const swarm = { receivedPasses: 0, rate: 0.1, finalOthers: null };
    const steady = {
      inFlight: 0,
      weight: 1,
      conflict: 0,
      oscillation: 0,
      isStalled: false,
      soloFactor: null,
    };
    const block = { low: 0, high: tensor.size, columns, firstRow: 0, holdsEdit: false };
    const sync = ({ members = 2, isEdit = false, cosine = 0 } = {}) =>
      withWorkspace(() => {
        const residual = new Float32Array(tensor.size);
        const difference = differenceOf(residual.slice().fill(1, 0, 2 * columns), columns);
        difference.cosines.fill(cosine);
        addDamped(rule, { ...block, ...difference, isEdit }, vectorsOf(residual), {
          ...swarm,
          ...steady,
          members,
          effectivePeers: members,
        });
        return { shared: residual[0]!, private: residual[columns]! };
      });
    sync();
    const values = new Int32Array(columns).fill(1 / unit);
    rule.sharing.recordUpdate('received', { positions: null, offset: 0, values });
    return sync;
  }

  test('keeps exactly its change if it is private', () => {
    const sync = sharedTable();
    expect([sync().private, sync().private]).toEqual([expect.closeTo(1, 2), expect.closeTo(1, 2)]);
  });

  test('is averaged if another peer has just changed it, and otherwise summed', () => {
    const sync = sharedTable();
    expect([sync().shared, sync().shared]).toEqual([expect.closeTo(0.5, 2), expect.closeTo(1, 2)]);
  });

  test.each([
    ['an edit', { isEdit: true }, 0.5],
    ['weight decay', { cosine: -1 }, 0.5],
    ['the steps of the last remaining peer', { members: 1 }, 1],
  ])('has an exact factor for %s', (_, conditions, factor) => {
    expect(sharedTable()(conditions).shared).toBe(factor);
  });
});
