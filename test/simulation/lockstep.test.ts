import { afterAll, expect, test } from 'vitest';
import type { Fault } from '../../runner/simulator/faults.ts';
import { resolveScenario } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { decaying, everything, forgetting, frozen, keeping } from '../support/lockstep-methods.ts';
import { randomK } from '../support/own-methods.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';
import { digits, fourPeers, perceptron, prepared, samplesOf } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 400, test: 20 }, 20);
const base = {
  ...fourPeers,
  name: 'lockstep',
  model: () => perceptron(4),
  target: { value: null },
  limits: { samples: samplesOf(8) },
};
const { compute } = await prepared(base);
afterAll(() => compute.dispose());

const SLOW_LINK = { latencyMs: 30, jitterMs: 20, uplinkBytesPerSecond: 125_000 };
const diloco = { strategy: 'diloco', localSteps: 2 };

async function swarm(fields: object, faults: readonly Fault[] = [], link: object = {}) {
  const manifest = await manifestOf(resolveScenario({ ...base, ...fields }), process.cwd());
  const machines = { link: { latencyMs: 5, ...link }, model: { stepMs: 20, evaluationMs: 5 } };
  const { replicas, reports, events } = await runVirtualSwarm(
    { compute, dataset, samples },
    { manifest, ...machines, faults },
  );
  for (const replica of replicas) expect(replica).toEqual(replicas[0]);
  return {
    weights: replicas[0]!,
    samples: reports.map((report) => report.samples),
    warnings: events.flatMap((event) => (event.type === 'warning' ? [event.code] : [])),
  };
}

test.each<[string, object]>([
  ['dgc', { strategy: 'dgc' }],
  ['sparseloco', { strategy: 'sparseloco', localSteps: 2 }],
  ['an outer optimizer with compression', { strategy: randomK }],
])('%s has the same weights and rounds on any link', async (_, exchange) => {
  const fast = await swarm({ exchange });
  expect(fast).toMatchObject({ samples: Array(4).fill(base.limits.samples / 4), warnings: [] });
  expect(await swarm({ exchange }, [], SLOW_LINK)).toEqual(fast);
});

test('a synchronous strategy that sends everything is all-reduce', async () => {
  const own = await swarm({ exchange: { strategy: everything } }, [], SLOW_LINK);
  expect(own).toEqual(await swarm({ exchange: { strategy: 'all-reduce' } }));
});

test('no update bypasses the outer optimizer, with one peer or after faults', async () => {
  const exchange = { strategy: frozen };
  const { weights } = await swarm({ exchange, limits: { samples: 1 } });
  expect((await swarm({ exchange, peers: 1 })).weights).toEqual(weights);
  for (const atMs of [100, 110, 120])
    expect((await swarm({ exchange }, [{ kind: 'crash', peer: 1, atMs }])).weights).toEqual(weights);
});

test.each<[string, object]>([
  ['diloco', diloco],
  ['local-sgd', { strategy: 'local-sgd', localSteps: 2 }],
])('a broken connection does not change the result of %s', async (_, exchange) => {
  const { weights, samples } = await swarm({ exchange });
  for (const atMs of [100, 120, 140, 160]) {
    const broken = await swarm({ exchange }, [{ kind: 'disconnect', atMs, peer: 1, other: 2 }]);
    expect(broken, `at ${atMs} ms`).toMatchObject({ weights, samples });
  }
});

test("a peer that returns without a checkpoint gets the outer optimizer's state", async () => {
  const restart: Fault[] = [
    { kind: 'crash', peer: 0, atMs: 200 },
    { kind: 'start', peer: 0, atMs: 300 },
  ];
  // With another momentum, it would compute other weights from the same sums.
  const { samples } = await swarm({ exchange: diloco, limits: { samples: samplesOf(16) } }, restart);
  expect(new Set(samples.slice(1)).size).toBe(1);
  expect(samples[0]).toBeGreaterThan(samples[1]! / 2);
});

test('error feedback keeps all, a part or nothing of what was not sent', async () => {
  const twoRounds = { training: { batchSize: 16, schedule: 'constant' }, limits: { samples: samplesOf(1) } };
  const weightsOf = async (strategy: object) => (await swarm({ ...twoRounds, exchange: { strategy } })).weights;
  const [all, part, none] = [await weightsOf(keeping), await weightsOf(decaying), await weightsOf(forgetting)];
  expect(all.some((value, i) => Math.abs(value - none[i]!) > 1_000)).toBe(true);
  // Each of the four peers rounds its update.
  expect(part.every((value, i) => Math.abs(value - (0.25 * all[i]! + 0.75 * none[i]!)) <= 4)).toBe(true);
});
