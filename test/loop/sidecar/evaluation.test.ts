import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { criterionOf } from '../../../loop/process/loop-options.ts';
import { loadBestModel } from '../../../loop/sidecar/evaluation/best-model-file.ts';
import type { Pooled } from '../../../loop/sidecar/evaluation/loop-evaluation.ts';
import { restorationOf } from '../../../loop/sidecar/evaluation/scored-tensors.ts';
import { modelLayoutOf, tensorsSchema } from '../../../loop/sidecar/model-layout.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import { MemorySpool } from '../../../src/support/memory-spool.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import { memoryDisk } from '../../support/memory-disk.ts';
import type { LoopInit, SimulatedLoop } from '../../support/simulated-loops.ts';

type Three = [SimulatedLoop, SimulatedLoop, SimulatedLoop];
const withState = (shard: number) => ({ state: `state${shard}` });

function scenario(name: string, init: Partial<LoopInit>, body: (loops: Three, world: LoopWorld) => Promise<void>) {
  test(name, () => {
    const world = new LoopWorld({ latencyMs: 300, jitterMs: 300 }, { size: 600, streaming: 'always', ...init });
    return world.run(async () => {
      const loops = await world.joinAll(3, withState);
      await Promise.all(loops.map((loop, shard) => loop.train(10 + shard)));
      await body(loops as Three, world);
    });
  });
}

const modelOf = ({ weights, buffer }: SimulatedLoop) => [...weights, ...buffer];
const shardsOf = ({ sites }: Pooled) => sites.map(({ shard }) => shard);

/** Checks that the loops see one model and get one result, and returns both. */
async function evaluateAll(
  loops: readonly SimulatedLoop[],
  loss = (index: number) => index,
  timeoutMs: number | null = null,
) {
  const models: number[][] = [];
  const evaluate = (loop: SimulatedLoop, index: number) => {
    const score = () => {
      models.push(modelOf(loop));
      return { loss: loss(index) };
    };
    return loop.evaluate(score, 1 + index, timeoutMs);
  };
  const results = await Promise.all(loops.map(evaluate));
  expect([models, results]).toEqual([loops.map(() => models[0]), loops.map(() => results[0])]);
  return { model: models[0], ...results[0]! };
}

scenario('peers score the same weights and buffers, and get their replicas back', {}, async (loops) => {
  const before = loops.map(modelOf);
  expect((await evaluateAll(loops)).scores).toEqual({ loss: expect.closeTo(8 / 6, 12) });
  expect(loops.map(modelOf)).toEqual(before);
  const values = { 'pooled/loss': expect.closeTo(8 / 6), 'site/loss': 2 };
  expect(loops[2].events.find(({ type }) => type === 'logged')).toMatchObject({ values });
});

scenario(
  'a peer that trains on is waited for once, and the others still see one model',
  { stepMs: 100 },
  async (loops, world) => {
    const training = loops[2].train(300, () => loops[2].weights.set(loops[2].weights.map((each) => each + 1e-3)));
    expect(shardsOf(await evaluateAll(loops.slice(0, 2), undefined, 5_000))).toEqual([0, 1]);
    const startMs = world.clock.nowMs();
    expect(shardsOf(await evaluateAll(loops.slice(0, 2)))).toEqual([0, 1]);
    expect(world.clock.nowMs() - startMs).toBeLessThan(10_000);
    await training;
    const returning = loops[2].evaluate(() => ({ loss: 0 }));
    await world.pass(2_000);
    expect([await evaluateAll(loops.slice(0, 2)), await returning].map(shardsOf)).toEqual([
      [0, 1, 2],
      [0, 1, 2],
    ]);
    const results = await Promise.all(loops.map((loop) => loop.finish()));
    expect(results.every(({ isComplete }) => isComplete)).toBe(true);
  },
);

scenario('nobody waits for a peer that has finished or crashed', {}, async ([first, second, third]) => {
  const finishing = first.finish();
  await second.crash();
  expect(shardsOf(await evaluateAll([third], undefined, 1e9))).toEqual([2]);
  await Promise.all([finishing, third.finish()]);
});

scenario('a slow evaluation is left out, and its peer gets the same result', {}, async ([slow, ...others], world) => {
  const late = slow.evaluate(() => world.pass(100_000).then(() => ({ loss: 9 })));
  const { model: _, ...result } = await evaluateAll(others);
  expect([shardsOf(result), await late, slow.warnings]).toEqual([
    [1, 2],
    result,
    ['SLOWER_THAN_ONE_MACHINE', 'SCORES_LEFT_OUT'],
  ]);
});

scenario(
  'the best model survives a restart, and reaches a peer that has lost it',
  { keepsBest: true },
  async (loops, world) => {
    const models: unknown[] = [];
    for (const loss of [2, 1, 3]) {
      models.push((await evaluateAll(loops, () => loss)).model);
      await Promise.all(loops.map((loop) => loop.train(8)));
    }
    await Promise.all(loops.map(({ sidecar }) => sidecar.leave('the test says so').then(() => sidecar.stop())));
    const resumed = await world.joinAll(3, (shard) => (shard === 0 ? {} : withState(shard)));
    await evaluateAll(resumed, () => 1.5);
    await Promise.all(resumed.map((loop) => loop.finish(4)));
    expect(resumed.map(modelOf)).toEqual([models[1], models[1], models[1]]);
  },
);

scenario('an evaluation that repeats without the chosen score is refused', { keepsBest: true }, async (loops) => {
  const evaluate = (scores: Record<string, number>) => loops.map((loop) => loop.evaluate(() => scores));
  for (const name of ['val_loss', 'test_loss']) await Promise.all(evaluate({ [name]: 1 }));
  const refusal = 'keep_best: no evaluation has returned "loss"; choose one of val_loss, test_loss';
  await Promise.all(evaluate({ val_loss: 1 }).map((each) => expect(each).rejects.toThrow(refusal)));
});

scenario('a run that ends before its first evaluation has its final model', { keepsBest: true }, async (loops) => {
  await Promise.all(loops.map((loop) => loop.finish(60)));
  expect(loops[0].error).toBeLessThan(0.05);
});

test('a best model is not mixed with a tensor that it lacks, unless that is local', () => {
  const tensor = (name: string, role: string) =>
    tensorsSchema.parse([{ name, role, shape: [1], precision: 'float32', probe: [] }])[0]!;
  const model = modelLayoutOf([tensor('w', 'trainable')]);
  const content = new MemorySpool();
  content.set(asBytes(Float32Array.of(1)), 0);
  const kept = { purpose: '', sites: [], untrained: [], content };
  const namesWith = (role: string) =>
    restorationOf(kept, { tensors: [tensor('late', role)], changed: ['late'] }, model, undefined)?.names;
  expect([namesWith('frozen'), namesWith('local')]).toEqual([undefined, ['w']]);
});

test('a lone peer evaluates its latest steps', () => {
  const world = new LoopWorld({ latencyMs: 1 }, { streaming: 'always' });
  return world.run(async () => {
    const loops = await world.joinAll(1);
    await loops[0]!.train(3);
    expect((await evaluateAll(loops)).model).toEqual(modelOf(loops[0]!));
  });
});

scenario('an evaluation that lacks a site is compared on the other sites', { keepsBest: true }, async (loops) => {
  const evaluate = async (loss: (index: number) => number) => {
    await Promise.all(loops.map((loop) => loop.train(8)));
    return evaluateAll(loops, loss);
  };
  await evaluate((index) => (index === 2 ? 8 : 2));
  await loops.pop()!.crash();
  expect(await evaluate(() => 3)).toMatchObject({ scores: { loss: 3 }, cappedScore: 5, resetsBest: false });
  const { model, ...result } = await evaluate(() => 1);
  expect(result).toMatchObject({ scores: { loss: 1 }, cappedScore: 4.5, resetsBest: false });
  await evaluate(() => 1.5);
  await Promise.all(loops.map((loop) => loop.finish()));
  expect(loops.map(modelOf)).toEqual([model, model]);
});

scenario(
  'a late site makes a higher loss win, also on a peer that has missed it',
  { keepsBest: true },
  async (loops, world) => {
    await evaluateAll(loops, () => 1);
    const late = await Promise.all([3, 4].map((shard) => world.join(`p${shard}`, { peers: 5, shard, join: 'p0' })));
    const [finishing, others] = [loops[0].finish(), [...loops.slice(1), ...late]];
    await Promise.all(others.map((loop) => loop.train(8)));
    const results = await Promise.all(
      others.map((loop) => loop.evaluate(() => ({ loss: 2, first: loop.weights[0]! }))),
    );
    expect(results.map(({ resetsBest }) => resetsBest)).toEqual([true, true, false, false]);
    await Promise.all(others.map((loop) => loop.finish()));
    expect([(await finishing).bestLoss, loops[0].weights[0]]).toEqual([2, results[0]!.scores['first']]);
  },
);

scenario('an interruption ends the wait for the other peers', {}, async ([first], world) => {
  world.clock.after(1_000, () => first.sidecar.evaluation.interrupt());
  expect(await first.evaluate(() => ({ loss: 1 }), 1, 1e9)).toMatchObject({ isInterrupted: true, sites: [] });
});

test.each([
  [false, ['loss', 'val_loss/dataloader_idx_1', 'dice_loss', 'eval_wer', 'valRMSE']],
  [true, ['val_acc', 'eval_f1', 'metrics/mAP50(B)', 'mIoU', 'eval_rougeL', 'fitness']],
])('greaterIsBetter is %s for %j', (isGreaterBetter, names) => {
  for (const name of names) expect(criterionOf({ keepBest: name })).toEqual({ name, isGreaterBetter });
});

test.each(['distance', 'score', 'neg_log_loss', 'accuracy_drop'])('the direction of %s has to be given', (name) => {
  expect(() => criterionOf({ keepBest: name })).toThrow('greaterIsBetter');
  expect(criterionOf({ keepBest: name, greaterIsBetter: false })).toEqual({ name, isGreaterBetter: false });
});

test.each([1, 2])('a best model of version %i opens, unless it is truncated', async (version) => {
  const file = readFileSync(new URL(`../../released/best-model-${version}/best-model`, import.meta.url));
  const load = (bytes: Uint8Array) =>
    loadBestModel({ disk: memoryDisk({ 'best-model': bytes }), pause: async () => {} }, '/data', new MemorySpool());
  const { sites, content } = (await load(file))!;
  expect([sites, content.subarray(0, 99)]).toEqual([
    [{ shard: 0, weight: 3, loss: 0.5 }],
    asBytes(Float32Array.of(1, 2, 3)),
  ]);
  for (const length of [0, 20, file.length - 1])
    await expect(load(file.subarray(0, length))).rejects.toThrow('corrupt');
});
