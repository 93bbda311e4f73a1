/** @module-tag slow */
import { afterAll, expect, test, vi } from 'vitest';
import { resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { type AllReduceResult, allReduceAlgorithms } from '../../protocols/reduce/all-reduce.ts';
import type { Fault } from '../../runner/simulator/faults.ts';
import { expectOneModel, runAudited } from './law.ts';
import { digits, fourPeers, prepared, samplesOf } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 1_000, test: 200 }, 100);
const { manifest, compute } = await prepared({
  ...fourPeers,
  name: 'sums',
  exchange: { strategy: 'all-reduce' },
  limits: { samples: samplesOf(50) },
});
afterAll(() => compute.dispose());

const swarm = (faults: readonly Fault[], changed = manifest) =>
  runAudited(
    { compute, dataset, samples },
    { manifest: changed, link: { latencyMs: 5 }, model: { stepMs: 20, evaluationMs: 5 }, faults, checkpointSeconds: 1 },
  );

test('peers train in lockstep with a parameter server', async () => {
  const exchange = resolveExchange({ ...manifest.exchange, strategy: 'parameter-server' });
  const outcome = await swarm([], { ...manifest, exchange });
  expectOneModel(outcome, 4);
  const rounds = outcome.reports.map((report) => report.rounds);
  expect(Math.max(...rounds) - Math.min(...rounds)).toBeLessThanOrEqual(1);
});

test.each([0.6, 0.65, 0.7])(
  'peers reach a target of %d in the same round, and none keeps training alone',
  async (value) => {
    // The first peer stops before the others have evaluated.
    const slower = [1, 2, 3].map((peer) => ({ kind: 'slow', peer, slowness: 3, atMs: 0 }) as const);
    const outcome = await swarm(slower, {
      ...manifest,
      target: { ...manifest.target, value },
      evaluation: { everySamples: samplesOf(2), samples: 100 },
      limits: { ...manifest.limits, samples: samplesOf(200) },
    });
    expectOneModel(outcome, 4);
    const endings = outcome.events.flatMap((event) => (event.type === 'finishing' ? [event.reason] : []));
    expect(endings).toEqual(Array(4).fill('target'));
    expect(new Set(outcome.reports.map(({ rounds }) => rounds)).size).toBe(1);
  },
);

test.each<[string, Fault[], number]>([
  ['one of them crashes', [{ kind: 'crash', peer: 2, atMs: 1_000 }], 3],
  [
    'one of them comes back',
    [
      { kind: 'crash', peer: 2, atMs: 1_000 },
      { kind: 'start', peer: 2, atMs: 2_000 },
    ],
    4,
  ],
  ['one more comes late', [{ kind: 'start', peer: 4, atMs: 2_000 }], 5],
])('if %s, all peers keep training and finish with equal weights', async (_, faults, peers) => {
  const outcome = await swarm(faults);
  expectOneModel(outcome, peers, ['TOO_FAR_BEHIND']);
  for (const { rounds } of outcome.reports) expect(rounds).toBeGreaterThan(20);
});

test.each<[string, (sum: AllReduceResult) => AllReduceResult]>([
  ['has a number that no updates add up to', ({ total, shares }) => ({ total: total.fill(2 ** 30, 3, 4), shares })],
  ['names a peer twice', ({ total, shares }) => ({ total, shares: [...shares.slice(0, 3), shares[1]!] })],
])('a sum that %s is rejected, and all peers finish with equal weights', async (_, change) => {
  const { ring } = allReduceAlgorithms;
  let made = 0;
  const spy = vi.spyOn(allReduceAlgorithms, 'ring').mockImplementation(async (addends) => {
    const sum = await ring(addends);
    return ++made === 30 ? change(sum) : sum;
  });
  const outcome = await swarm([]);
  spy.mockRestore();
  expectOneModel(outcome, 4);
  for (const { rounds } of outcome.reports) expect(rounds).toBeGreaterThan(20);
});
