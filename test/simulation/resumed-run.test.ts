import { afterAll, expect, test } from 'vitest';
import type { Fault } from '../../runner/simulator/faults.ts';
import { resolveScenario } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { earlyOnly } from '../support/stateful-methods.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';
import { digits, fourPeers, prepared } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 400, test: 100 }, 100);
const base = {
  ...fourPeers,
  name: 'resumed',
  peers: 2,
  limits: { samples: 120 },
  training: { batchSize: 4, learningRate: 0.02 },
};
const { compute } = await prepared(base);
afterAll(() => compute.dispose());

async function swarm(settings: object, faults: readonly Fault[]) {
  const manifest = await manifestOf(resolveScenario({ ...base, ...settings }), process.cwd());
  const machines = { link: { latencyMs: 5 }, model: { stepMs: 200, evaluationMs: 5 } };
  return runVirtualSwarm({ compute, dataset, samples }, { manifest, ...machines, faults, checkpointSeconds: 1 });
}

const restart = (peer: number, atMs: number, downMs: number): Fault[] => [
  { kind: 'crash', peer, atMs },
  { kind: 'start', peer, atMs: atMs + downMs },
];

async function finishingSeconds(peers: number, faults: readonly Fault[]): Promise<number[]> {
  const { events } = await swarm({ peers, limits: { samples: 1e6, seconds: 12 } }, faults);
  return events.filter(({ type }) => type === 'finishing').map(({ atMs }) => (atMs - events[0]!.atMs) / 1000);
}

test('the time limit counts across a restart', async () => {
  const [seconds] = await finishingSeconds(1, restart(0, 6_000, 1_000));
  expect(seconds).toBeGreaterThan(12);
  expect(seconds).toBeLessThan(15);
});

test('a peer that has been down stops together with the others', async () => {
  const seconds = await finishingSeconds(2, restart(0, 3_000, 6_000));
  expect(seconds).toHaveLength(2);
  expect(Math.max(...seconds)).toBeLessThan(14);
});

test("a resumed peer goes on with its strategy's state", async () => {
  const settings = { peers: 1, exchange: { strategy: earlyOnly } };
  const resumed = await swarm(settings, restart(0, 4_000, 100));
  expect(resumed.events.map(({ type }) => type)).toContain('restored');
  expect(resumed.replicas).toEqual((await swarm(settings, [])).replicas);
});
