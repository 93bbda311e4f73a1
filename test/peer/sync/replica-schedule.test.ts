/** @module-tag slow */
import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { LoopInit, SimulatedLoop } from '../../support/simulated-loops.ts';

const [SIZE, STEPS] = [4096, 400];
const SPARSE = { sparsity: 0.75 };
const random = seededRandom('start');
const start = Float32Array.from({ length: SIZE }, () => (random.below(2) - 0.5) * (0.2 + random.uniform()));
const sparsityOf = ({ weights }: SimulatedLoop) => weights.filter((each) => each === 0).length / SIZE;
/** The largest weight, which no replica prunes. */
const KEPT = start.indexOf(Math.max(...start));

type Three = [SimulatedLoop, SimulatedLoop, SimulatedLoop];

function scenario(
  name: string,
  peers: readonly Partial<LoopInit>[],
  body: (loops: Three, world: LoopWorld) => Promise<void>,
) {
  test(name, () => {
    const model = { size: SIZE, start, shapes: [[64, 64]], outputAxes: ['first' as const] };
    const world = new LoopWorld(undefined, { ...model, maxSteps: STEPS, streaming: 'always' });
    return world.run(async () => body((await world.joinAll(peers.length, (shard) => peers[shard]!)) as Three, world));
  });
}

/** Takes small random steps up to a fraction of the run. */
async function trainUntil(loops: readonly SimulatedLoop[], fraction: number, afterStep = (_: SimulatedLoop) => {}) {
  const step = (loop: SimulatedLoop) => {
    afterStep(loop);
    for (let k = 0; k < 64; k++) loop.weights[random.below(SIZE)]! += 0.002 * random.normal();
  };
  const train = async (loop: SimulatedLoop) => {
    while (loop.progress < fraction * STEPS && !loop.sidecar.status.isDone) await loop.train(1, () => step(loop));
  };
  await Promise.all(loops.map(train));
}

/** Lets one loop raise a weight by about 0.1 in the private phase. */
async function fineTune(loops: readonly SimulatedLoop[], tuned: SimulatedLoop) {
  await trainUntil(loops, 0.9);
  await trainUntil(loops, 0.925, (loop) => {
    if (loop === tuned) loop.weights[KEPT]! += 0.01;
  });
  await trainUntil(loops, 0.96);
}

const riseOf = ({ weights }: SimulatedLoop) => weights[KEPT]! - start[KEPT]!;

async function finishAll(loops: readonly SimulatedLoop[]) {
  await trainUntil(loops, 1);
  const results = await Promise.all(loops.map((loop) => loop.finish()));
  expect(results.map(({ isComplete, report }) => isComplete && report.fingerprint)).toEqual(
    loops.map(() => results[0]!.report.fingerprint),
  );
}

scenario(
  'compressed peers of unequal speed take turns with the dense weights',
  [{ compression: SPARSE }, {}, { compression: SPARSE, stepMs: 300 }],
  async (loops) => {
    const areSparse = () => loops.map((loop) => sparsityOf(loop) > 0.5);
    await trainUntil(loops, 0.62);
    expect(areSparse()).toEqual([false, false, true]);
    await trainUntil(loops, 0.74);
    expect(areSparse()).toEqual([true, false, false]);
    await trainUntil(loops, 0.86);
    expect(areSparse()).toEqual([false, false, false]);
    loops[0].sidecar.log({ loss: 1 }, 0);
    expect(loops[0].events.at(-1)).toMatchObject({ type: 'logged', isCompressed: false });
    // An early ending falls into a dense phase.
    await Promise.all(loops.map((loop) => loop.finish()));
    expect(areSparse()).toEqual([false, false, false]);
    expect(loops[0].warnings).toContain('COMPRESSION_UNFINISHED');
  },
);

scenario(
  'equal replicas are pruned early, and publish until the end',
  [{ compression: SPARSE }, { compression: SPARSE }],
  async (loops) => {
    await trainUntil(loops, 0.38);
    expect(Math.min(...loops.map(sparsityOf))).toBeGreaterThan(0.3);
    await fineTune(loops, loops[0]);
    await finishAll(loops);
    expect(riseOf(loops[1])).toBe(riseOf(loops[0]));
  },
);

scenario(
  'without a dense peer, the largest replica keeps publishing',
  [{ compression: { sparsity: 0.3 } }, { compression: SPARSE }],
  async (loops) => {
    await fineTune(loops, loops[0]);
    await finishAll(loops);
    expect(loops.map(riseOf)).toEqual([expect.closeTo(0.1, 1), expect.closeTo(0.1, 1)]);
  },
);

const RESUMABLE = { compression: SPARSE, state: 'sparse' };

scenario('fine-tuning stays private, and survives a crash', [{}, RESUMABLE], async ([dense, killed], world) => {
  await fineTune([dense, killed], killed);
  await world.pass(20_000);
  await killed.crash();
  const resumed = await world.join('p1', { peers: 2, shard: 1, join: 'p0', ...RESUMABLE });
  await finishAll([dense, resumed]);
  expect([dense, resumed].map(riseOf)).toEqual([expect.closeTo(0, 1), expect.closeTo(0.1, 1)]);
});

scenario(
  'the fine-tuning is averaged and published if the dense peer leaves',
  [{}, { compression: SPARSE }, { compression: SPARSE }],
  async ([dense, ...others]) => {
    await fineTune([dense, ...others], others[0]);
    const mean = (riseOf(others[0]) + riseOf(others[1])) / 2;
    await dense.crash();
    await finishAll(others);
    expect(riseOf(others[1])).toBe(riseOf(others[0]));
    expect(riseOf(others[1])).toBeGreaterThan(0.03);
    expect(Math.abs(riseOf(others[1]) - mean)).toBeLessThan(0.015);
  },
);

for (const [fraction, sparsity, isQuantized] of [
  [0.1, 0, false],
  [0.35, 0.47, false],
  [0.71, 0.75, false],
  [0.8, 0.75, true],
] as const) {
  scenario(
    `a replica that ends at ${fraction} of the run keeps only the compression that it has trained with`,
    [{ compression: { ...SPARSE, bits: 2 } }, { compression: { ...SPARSE, bits: 2 } }],
    async (loops) => {
      await trainUntil(loops, fraction);
      await Promise.all(loops.map((loop) => loop.finish()));
      expect(sparsityOf(loops[0])).toBeCloseTo(sparsity, 1);
      expect(new Set(loops[0].weights).size < 10).toBe(isQuantized);
      expect(loops[0].warnings.includes('COMPRESSION_UNFINISHED')).toBe(!isQuantized);
    },
  );
}

scenario(
  'a lone replica that ends while it is being pruned stays as it is',
  [{ compression: { sparsity: 0.95 } }],
  async ([loop]) => {
    await trainUntil([loop], 0.5);
    for (let k = 0; k < 64; k++) loop.weights[k]! += 0.001;
    const before = loop.weights.slice();
    await loop.finish();
    expect(loop.weights).toEqual(before);
  },
);

const VERY_SPARSE = { compression: { sparsity: 0.95 } };

scenario(
  'a peer that joins a dense swarm at the end stays dense, and copies its buffers',
  [{}],
  async ([dense], world) => {
    await trainUntil([dense], 0.99);
    const late = await world.join('p1', { peers: 2, shard: 1, join: 'p0', ...VERY_SPARSE });
    await finishAll([dense, late]);
    expect(late.weights).toEqual(dense.weights);
    expect(late.buffer).toEqual(dense.buffer);
    expect(late.warnings).toContain('COMPRESSION_UNFINISHED');
  },
);

scenario('a peer that joins a dense swarm with time to recover is compressed', [{}], async ([dense], world) => {
  await trainUntil([dense], 0.8);
  const late = await world.join('p1', { peers: 2, shard: 1, join: 'p0', ...VERY_SPARSE });
  await finishAll([dense, late]);
  expect(sparsityOf(late)).toBeCloseTo(0.95, 2);
});

scenario(
  'a peer that joins its equals at the end takes its mask from the final weights, and copies their buffers',
  [{ compression: SPARSE }],
  async ([first], world) => {
    await trainUntil([first], 0.92);
    const late = await world.join('p1', { peers: 2, shard: 1, join: 'p0', compression: SPARSE });
    const grown = start.findIndex((weight) => Math.abs(weight) < 0.45 && Math.abs(weight) > 0.44);
    expect(late.weights[grown]).toBe(0);
    await first.train(20, () => {
      first.weights[grown]! += 0.02 * Math.sign(start[grown]!);
    });
    await Promise.all([first.finish(), late.finish()]);
    expect(late.weights[grown]).not.toBe(0);
    expect(sparsityOf(late)).toBeCloseTo(0.75, 2);
    expect(late.buffer).toEqual(first.buffer);
    expect(late.warnings).not.toContain('COMPRESSION_UNFINISHED');
  },
);
