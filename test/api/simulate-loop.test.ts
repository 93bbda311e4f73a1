/** @module-tag slow */
import { expect, test } from 'vitest';
import { type SimulatedJoin, simulateLoop } from '../../api/swarm.ts';
import { seededRandom } from '../../src/support/random.ts';
import { failureOf } from '../support/failures.ts';

const SIZE = 200;
const targetAt = (index: number) => 0.1 * Math.sin(index);
const errorOf = (w: Float32Array) => Math.sqrt(w.reduce((sum, value, i) => sum + (value - targetAt(i)) ** 2, 0) / SIZE);

/** Noisy gradient descent on a quadratic. A negative `gain` climbs instead. */
function descent(steps: number, { gainOf = (_shard: number): number => 1, isUntrusted = false } = {}) {
  return async (join: SimulatedJoin, shard: number) => {
    const w = new Float32Array(SIZE);
    const random = seededRandom(`loop ${shard}`);
    const warnings: string[] = [];
    const batches = Array.from({ length: 40 }, () => w.map((_, i) => targetAt(i) + 0.02 * random.normal()));
    const loss = (batch: Float32Array) => w.reduce((sum, value, i) => sum + (value - batch[i]!) ** 2, 0);
    const swarm = await join({
      tensors: { w },
      onWarning: (line) => warnings.push(line),
      untrusted: isUntrusted ? { batches, loss } : undefined,
    });
    while (swarm.steps < steps) {
      w.set(w.map((value, i) => value + 0.02 * gainOf(shard) * (targetAt(i) - value + 0.02 * random.normal())));
      await swarm.step();
    }
    const isExpelled = isUntrusted && gainOf(shard) < 0;
    if (isExpelled) await expect(swarm.finish()).rejects.toThrow('apart from the majority');
    return { summary: isExpelled ? null : await swarm.finish(), w, warnings };
  };
}

test('copies of a loop train to one model, and a slower link carries fewer bytes', async () => {
  const over = (uplinkMbits: number) =>
    simulateLoop(descent(200), { peers: 3, stepMs: 50, latencyMs: 20, uplinkMbits });
  const results = await over(100);
  expect(errorOf(results[0]!.w)).toBeLessThan(0.005);
  for (const { summary, w, warnings } of results)
    expect([summary?.complete, w, warnings]).toEqual([true, results[0]!.w, []]);
  expect((await over(0.02))[0]!.summary!.bytesSent).toBeLessThan(0.5 * results[0]!.summary!.bytesSent);
});

test('an error of the loop and a wrong option are passed on', async () => {
  await expect(simulateLoop(() => Promise.reject(new Error('broken')), { peers: 2 })).rejects.toThrow('broken');
  await failureOf(simulateLoop(descent(1), { peers: 0 }), 'CONFIG_INVALID');
  await failureOf(
    simulateLoop((join) => join({ tensors: { w: new Float32Array(2) }, budget: 1 }), { peers: 1 }),
    'CONFIG_INVALID',
  );
});

test('untrusted loops expel a peer that climbs the loss, and do not count it as a missing site', async () => {
  const gainOf = (shard: number) => (shard === 3 ? -4 : 1);
  const run = (steps: number, isUntrusted: boolean) =>
    simulateLoop(descent(steps, { gainOf, isUntrusted }), { peers: 4, stepMs: 100 });
  expect(errorOf((await run(120, false))[0]!.w)).toBeGreaterThan(0.02);
  const honest = (await run(300, true)).slice(0, 3);
  for (const { summary, w } of honest) {
    expect(summary?.warnings).toContain('PEER_EXPELLED');
    expect(w).toEqual(honest[0]!.w);
    expect(errorOf(w)).toBeLessThan(0.005);
  }
});

test('on a slow link, loops stream partitions that span their tensors, and learn from each other', async () => {
  const loop = async (join: SimulatedJoin, shard: number) => {
    const tensors = { a: new Float32Array(50_001), b: new Float32Array(90_000) };
    const swarm = await join({ tensors, budget: 10_000 });
    // Each peer trains one tensor, and can get the other only from the swarm.
    const [own, other] = shard === 0 ? [tensors.a, tensors.b] : [tensors.b, tensors.a];
    while (swarm.steps < 150) {
      for (let i = 0; i < own.length; i += 200) own[i]! += 0.1 * (1 - own[i]!);
      await swarm.step();
    }
    const learned = other[50_000]!;
    return { summary: await swarm.finish(), learned, untouched: other[1] };
  };
  for (const { summary, learned, untouched } of await simulateLoop(loop, { peers: 2, stepMs: 100 })) {
    expect([summary.complete, untouched]).toEqual([true, 0]);
    expect(learned).toBeCloseTo(1, 1);
  }
});

test('a copy that crashes is called again by a start, and the seed decides the bits', async () => {
  const run = async (seed: number) => {
    const shards: number[] = [];
    const results = await simulateLoop(
      (join, shard) => {
        shards.push(shard);
        return descent(100)(join, shard);
      },
      {
        peers: 3,
        stepMs: 100,
        seed,
        faults: [
          { kind: 'relink', atMs: 0, links: { jitterMs: 200 } },
          { kind: 'crash', atMs: 7000, peer: 1 },
          { kind: 'crash', atMs: 7000, peer: 2 },
          { kind: 'start', atMs: 8000, peer: 1 },
        ],
      },
    );
    expect(shards).toEqual([0, 1, 2, 1]);
    return { results, fingerprints: results.map(({ summary }) => summary!.fingerprint) };
  };
  const { results, fingerprints } = await run(1);
  expect(fingerprints).toEqual([fingerprints[0], fingerprints[0]]);
  expect((await run(1)).results).toEqual(results);
  expect((await run(2)).fingerprints).not.toEqual(fingerprints);
});
