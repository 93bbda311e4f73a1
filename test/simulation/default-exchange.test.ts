import { layers, sequential } from '@tensorflow/tfjs-layers';
import { describe, expect, test } from 'vitest';
import { simulate } from '../../api/learner/simulate.ts';
import type { LocalRound } from '../../peer/learner/learner.ts';
import { unpackTuple } from '../../protocols/flat-tuple.ts';
import type { Network } from '../../protocols/network.ts';
import { VARIATES_PROTOCOL } from '../../protocols/variates/messages.ts';
import { quantizers } from '../../src/compression/quantizers/quantizers.ts';
import { pruners } from '../../trainer/compression/pruners/pruners.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { runVirtualSwarm, type TrainerSwarmInit } from '../support/trainer-swarm.ts';
import { expectOneModel, type Outcome, runAudited } from './law.ts';
import { digits, perceptron, prepared } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 6000, test: 500 }, 100);
const BATCH_SIZE = 16;
const STEP_MS = 50;

interface Run extends Partial<ScenarioDefinition> {
  steps: number;
  units?: number;
}

async function train(
  { steps, units = 48, peers = 4, training, ...fields }: Run,
  around: Partial<TrainerSwarmInit> = {},
) {
  const { manifest, compute } = await prepared({
    name: 'default-exchange',
    peers,
    model: () => perceptron(units),
    training: { batchSize: BATCH_SIZE, ...training },
    evaluation: { everySamples: 1e9 },
    target: { value: 1 },
    limits: { samples: peers * steps * (training?.batchSize ?? BATCH_SIZE) },
    ...fields,
  });
  const init = { manifest, link: { latencyMs: 5 }, model: { stepMs: STEP_MS, evaluationMs: 5 }, ...around };
  return runAudited({ compute, dataset, samples }, init).finally(() => compute.dispose());
}

const lossOf = ({ reports }: Outcome) => reports[0]!.loss!;
const lastPlanOf = ({ events }: Outcome) => events.findLast((event) => event.type === 'tuned')!;
const budgetOf = (bits: number, units: number) => ({ budgetBytesPerSecond: (bits * 795 * units * 1000) / 8 / STEP_MS });

test('at 0.35 bits per parameter and step, four peers beat one machine that takes twice the steps', async () => {
  const training = { optimizer: 'adamw', learningRate: 0.01 };
  const swarm = await train({ steps: 150, training, exchange: budgetOf(0.35, 48) });
  expectOneModel(swarm, 4, []);
  expect(lastPlanOf(swarm).partitions).toBeGreaterThan(1);
  expect(lastPlanOf(swarm).residueShare).toBeGreaterThan(0);
  expect(lossOf(swarm)).toBeLessThan(lossOf(await train({ steps: 300, training, peers: 1 })));
});

test('a small model is streamed only on a slow link', async () => {
  expect(lastPlanOf(await train({ steps: 30, units: 12 })).partitions).toBe(1);
  expect(lastPlanOf(await train({ steps: 30, units: 12, exchange: budgetOf(0.5, 12) })).partitions).toBeGreaterThan(1);
});

describe('learning', { tags: 'slow' }, () => {
  const onAllBatches = (learningRate: number) =>
    train({ steps: 150, peers: 1, training: { learningRate, batchSize: 4 * BATCH_SIZE } });

  test('SGD at a low rate keeps up with one optimizer on all batches', async () => {
    expect(lossOf(await train({ steps: 150, training: { learningRate: 0.02 } }))).toBeLessThan(
      lossOf(await onAllBatches(0.02)),
    );
  });

  test('SGD stays stable at a rate that suits all batches together, but not one of them', async () => {
    const training = { learningRate: 0.3 };
    const swarm = await train({ steps: 150, training });
    const alone = await train({ steps: 150, training, peers: 1, exchange: { strategy: 'none' } });
    expectOneModel(swarm, 4, []);
    expect(lossOf(swarm)).toBeLessThan(lossOf(alone) / 2);
    expect(swarm.reports[0]!.accuracy).toBeGreaterThan((await onAllBatches(0.3)).reports[0]!.accuracy! - 0.05);
  });

  test('a new swarm of 24 gossiping peers hears of all steps promptly, from the first on', async () => {
    const [peers, steps] = [24, 30];
    let longestLag = 0;
    const createLearner = () => {
      let taken = 0;
      return {
        train(round: LocalRound) {
          longestLag = Math.max(longestLag, taken - round.swarmSamples / peers);
          taken += round.steps;
          return 1;
        },
        evaluate: () => ({ loss: 1 }),
      };
    };
    const results = await simulate(
      {
        tensors: { weights: new Float32Array(2 ** 15) },
        peers,
        batchSize: 1,
        limits: { samples: peers * steps },
        createLearner,
      },
      { stepMs: STEP_MS, latencyMs: 10 },
    );
    expect(results).toHaveLength(peers);
    // That is one pass.
    expect(longestLag).toBeLessThanOrEqual(8);
  });

  test('in gossip, control variates reach every peer, which learns the classes of all others', async () => {
    const peers = 7;
    const heard = new Map<string, Set<string>>();
    const network = (each: Network) => {
      const open = each.open.bind(each);
      each.open = async (to, protocol, options) => {
        const channel = await open(to, protocol, options);
        const send = channel.send.bind(channel);
        if (protocol === VARIATES_PROTOCOL)
          channel.send = (message) => {
            const [, , , [author]] = unpackTuple(message, 10) as [unknown, unknown, unknown, [string]];
            heard.set(to, (heard.get(to) ?? new Set<string>()).add(author));
            return send(message);
          };
        return channel;
      };
    };
    const { manifest, compute } = await prepared({
      name: 'split-classes',
      peers,
      model: () => perceptron(48),
      data: { labelsPerPeer: 2 },
      training: { batchSize: BATCH_SIZE },
      exchange: { topology: 'gossip', feeds: 2 },
      evaluation: { everySamples: 1e9 },
      target: { value: 1 },
      limits: { samples: peers * 200 * BATCH_SIZE },
    });
    const init = { manifest, link: { latencyMs: 5 }, model: { stepMs: STEP_MS, evaluationMs: 5 }, watch: { network } };
    const { reports } = await runVirtualSwarm({ compute, dataset, samples }, init).finally(() => compute.dispose());
    expect([...heard.values()].map(({ size }) => size)).toEqual(Array(peers).fill(peers - 1));
    // A peer's own classes are a fifth of the test set.
    expect(reports[0]!.accuracy).toBeGreaterThan(0.7);
  });
});

/** A test of mixed peers runs the first two. The others differ from a default only in a formula, which has a contract test. */
const TESTED_ELSEWHERE = ['even', '2:4', 'global', 'by-deviation', 'k-means-by-density', 'k-means-at-random'];
const namesIn = (methods: ReadonlyMap<string, unknown>) =>
  [...methods.keys()].filter((name) => !TESTED_ELSEWHERE.includes(name));

test.each([
  ...namesIn(pruners).map((pruner) => ({ pruner, density: 0.15 })),
  ...namesIn(quantizers).map((quantizer) => ({ quantizer, density: 1 })),
])('a streamed replica is compressed with %j', { tags: 'slow' }, async (method) => {
  const model = () =>
    sequential({
      layers: [
        layers.reshape({ inputShape: [784], targetShape: [28, 28, 1] }),
        layers.conv2d({ filters: 16, kernelSize: 4, strides: 4 }),
        layers.batchNormalization(),
        layers.activation({ activation: 'relu' }),
        layers.conv2d({ filters: 16, kernelSize: 3 }),
        layers.batchNormalization(),
        layers.activation({ activation: 'relu' }),
        layers.flatten(),
        layers.dense({ units: 80 }),
        layers.batchNormalization(),
        layers.activation({ activation: 'relu' }),
        layers.dense({ units: 10 }),
      ],
    });
  const outcome = await train({ steps: 60, peers: 2, model, compression: { enabled: true, ...method } });
  expectOneModel(outcome, 2, []);
  for (const { replicaBytes, denseBytes, accuracy } of outcome.reports) {
    expect(replicaBytes).toBeLessThan(0.6 * denseBytes);
    expect(accuracy).toBeGreaterThan(0.2);
  }
});

test('a dense peer and two compressed ones end with one shared model and files of their own', {
  tags: 'slow',
}, async () => {
  const compression = {
    enabled: true,
    density: [1, 0.5, 0.2],
    levels: [null, 255, 16],
    pruner: ['even', '2:4', 'even'],
  };
  const outcome = await train({ steps: 360, peers: 3, compression });
  expectOneModel(outcome, 3, []);
  const [dense, half, small] = outcome.reports;
  expect([4 * half!.replicaBytes < dense!.replicaBytes, 2 * small!.replicaBytes < half!.replicaBytes]).toEqual([
    true,
    true,
  ]);
  expect(dense!.loss).toBeLessThan(small!.loss!);
  expect(Math.min(half!.accuracy!, small!.accuracy!)).toBeGreaterThan(0.8);
});
