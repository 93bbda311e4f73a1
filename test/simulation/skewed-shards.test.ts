/** @module-tag slow */
import { expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { peerOf } from '../../src/sum/origin.ts';
import type { Compute } from '../../trainer/compute/compute.ts';
import { shareEvaluations } from '../../trainer/simulator/shared-evaluation.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';
import { digits, perceptron, prepared } from './small-swarm.ts';

const PEERS = 5;
const STALENESS = 2;
/** Each miss of the target gives every peer a new origin, so a feed then has more origins than the staleness bound. */
const MISSES = STALENESS;

const { dataset, samples } = digits({ train: 2_000, test: 1_000 }, 100);

test.each([1, 2])('no peer trains alone after the swarm has resumed under new origins (seed %i)', async (seed) => {
  const { manifest, compute } = await prepared({
    name: 'skewed-shards',
    seed,
    peers: PEERS,
    model: () => perceptron(24),
    data: { kind: 'digits', labelsPerPeer: 2 },
    exchange: { strategy: 'partial' as const, partitions: 1, density: 0.05, staleness: STALENESS },
    evaluation: { everySamples: 3_000 },
    target: { value: 1 },
    limits: { samples: 50_000 },
  });
  // The model appears perfect until a peer stops, so the final evaluation misses the target and all peers resume.
  let isPerfect = true;
  let resumptions = 0;
  const evaluate: Compute['evaluate'] = async (...args) =>
    isPerfect ? { accuracy: 1, loss: 1 } : compute.evaluate(...args);
  const onEvent = (event: PeerEvent) => {
    if (event.type === 'finishing') isPerfect = false;
    if (event.type !== 'warning' || event.code !== 'TARGET_LOST') return;
    resumptions++;
    isPerfect = resumptions % PEERS === 0 && resumptions < MISSES * PEERS;
  };
  let streak = { peer: '', rounds: 0 };
  let longestStreak = 0;
  const { reports } = await runVirtualSwarm(
    { compute: { ...shareEvaluations(compute), evaluate }, dataset, samples },
    {
      manifest,
      // Acknowledgments return within a round, so a peer whose updates are acknowledged promptly never has to wait.
      link: { latencyMs: 0.5 },
      model: { stepMs: 2, evaluationMs: 20, spread: 0.5 },
      onEvent,
      onPublished: ({ origin }) => {
        const peer = peerOf(origin);
        streak = { peer, rounds: peer === streak.peer ? streak.rounds + 1 : 1 };
        longestStreak = Math.max(longestStreak, streak.rounds);
      },
    },
  ).finally(() => compute.dispose());
  expect(resumptions).toBe(MISSES * PEERS);
  expect(longestStreak).toBeLessThanOrEqual(2 * STALENESS);
  expect(reports[0]!.accuracy).toBeGreaterThan(0.6);
});

test('the built-in trainer is not asked for gradients, even if a round is longer than the wait for them', async () => {
  const { manifest, compute } = await prepared({
    name: 'long-rounds',
    peers: 2,
    model: () => perceptron(24),
    data: { kind: 'digits', labelsPerPeer: 5 },
    target: { value: 1 },
    limits: { samples: 100_000 },
  });
  const { events } = await runVirtualSwarm(
    { compute, dataset, samples },
    { manifest, link: { latencyMs: 40 }, model: { stepMs: 0.3, evaluationMs: 20, spread: 0 } },
  ).finally(() => compute.dispose());
  expect(events.filter((event) => event.type === 'warning' && event.code === 'GRADIENTS_UNCORRECTED')).toEqual([]);
});
