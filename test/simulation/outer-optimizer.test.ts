/** @module-tag slow */
import { afterAll, expect, test } from 'vitest';
import type { Fault } from '../../runner/simulator/faults.ts';
import { resolveScenario } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { randomK, streamed } from '../support/own-methods.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';
import { digits, fourPeers, perceptron, prepared, samplesOf } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 1_000, test: 200 }, 100);
const base = {
  ...fourPeers,
  name: 'outer',
  training: { batchSize: 16, learningRate: 0.05 },
  limits: { samples: samplesOf(90) },
};

async function swarmsOf(definition: typeof base, checkpointSeconds: number) {
  const { compute } = await prepared(definition);
  afterAll(() => compute.dispose());
  return async (exchange: object, faults: readonly Fault[]) => {
    const manifest = await manifestOf(resolveScenario({ ...definition, exchange }), process.cwd());
    const machines = { link: { latencyMs: 5 }, model: { stepMs: 20, evaluationMs: 5 } };
    return runVirtualSwarm({ compute, dataset, samples }, { manifest, ...machines, faults, checkpointSeconds });
  };
}

const swarm = await swarmsOf(base, 1);
/** For tests that compare bits. It goes on for over a dozen rounds after its first checkpoint. */
const smallSwarm = await swarmsOf({ ...base, model: () => perceptron(2), limits: { samples: samplesOf(26) } }, 0.3);

const exchanges: [string, object][] = [
  ['diloco', { strategy: 'diloco', localSteps: 2, parameters: { outerMomentum: 0.5 } }],
  ['partitions', { strategy: streamed }],
  ['compression', { strategy: randomK }],
];

test.each(exchanges)('an outer optimizer with %s trains in lockstep', async (_, exchange) => {
  const { replicas, reports, events } = await swarm(exchange, []);
  expect(events.filter(({ type }) => type === 'warning')).toEqual([]);
  expect(reports[0]!.accuracy).toBeGreaterThan(0.6);
  for (const replica of replicas) expect(replica).toEqual(replicas[0]);
});

test.each(exchanges)('an outer optimizer with %s repeats to the bit', async (_, exchange) => {
  expect((await smallSwarm(exchange, [])).replicas).toEqual((await smallSwarm(exchange, [])).replicas);
});

test('DiLoCo keeps its outer optimizer after a peer has restarted', async () => {
  const diloco = { strategy: 'diloco', localSteps: 2, parameters: { outerLearningRate: 0.05 } };
  const restart: Fault[] = [
    { kind: 'crash', peer: 2, atMs: 200 },
    { kind: 'start', peer: 2, atMs: 250 },
  ];
  // With this rate, the outer optimizer takes half the step of a plain average, whose loss is 16% lower.
  const [whole, restarted] = [await swarm(diloco, []), await swarm(diloco, restart)];
  expect(Math.abs(restarted.reports[0]!.loss! / whole.reports[0]!.loss! - 1)).toBeLessThan(0.1);
});

test.each(exchanges)('with %s, peers end with equal weights wherever in a round one crashes', async (_, exchange) => {
  // A peer that crashes just after a checkpoint has lost none of its own updates, and lacks only one outer step.
  const { events } = await smallSwarm(exchange, [{ kind: 'crash', peer: 0, atMs: 3_000 }]);
  const savedMs = events.find(({ type, peer }) => type === 'checkpointed' && peer === 'peer-2')!.atMs - events[0]!.atMs;
  for (let step = 0; step < 8; step++) {
    const atMs = savedMs + 10 * step + 1;
    const restart: Fault[] = step % 4 === 3 ? [] : [{ kind: 'start', peer: 2, atMs: atMs + 300 }];
    const { replicas, reports } = await smallSwarm(exchange, [{ kind: 'crash', peer: 2, atMs }, ...restart]);
    expect(new Set(replicas.map(String)).size, `crash at ${atMs} ms`).toBe(1);
    expect(replicas).toHaveLength(3 + restart.length);
    for (const { published } of reports) expect(published).toBeGreaterThan(4);
  }
});
