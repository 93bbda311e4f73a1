/** @module-tag slow */

import { expect, test } from 'vitest';
import type { PeerReport } from '../../peer/events/events.ts';
import { BYTES_PER_MBIT } from '../../src/support/units.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import type { TrainerSwarmInit } from '../support/trainer-swarm.ts';
import { expectOneModel, type Outcome, runAudited } from './law.ts';
import { digits, perceptron, prepared } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 1000, test: 100 }, 100);
const PEERS = 3;
const BATCH_SIZE = 8;
const STEP_MS = 100;

const linkOf = (mbits: number, latencyMs = 1) => ({ latencyMs, bytesPerSecond: BYTES_PER_MBIT * mbits });
/** The sample limit at which peers that never pause train for this long. */
const lasting = (seconds: number) => ({ samples: (PEERS * BATCH_SIZE * 1000 * seconds) / STEP_MS });

/** Runs a swarm whose scenario names no strategy. */
async function swarm(around: Partial<TrainerSwarmInit>, fields: Partial<ScenarioDefinition> = {}): Promise<Outcome> {
  const { manifest, compute } = await prepared({
    name: 'adaptive',
    peers: PEERS,
    model: () => perceptron(12),
    training: { batchSize: BATCH_SIZE, learningRate: 0.03 },
    evaluation: { everySamples: 1e9 },
    target: { value: 1 },
    limits: lasting(10),
    ...fields,
  });
  expect(manifest.exchange.strategy).toBe('adaptive');
  try {
    const model = { stepMs: STEP_MS, evaluationMs: 5 };
    return await runAudited({ compute, dataset, samples }, { manifest, link: linkOf(100), model, ...around });
  } finally {
    compute.dispose();
  }
}

const computeShare = ({ computeSeconds, blockedSeconds }: PeerReport) =>
  computeSeconds / (computeSeconds + blockedSeconds);

/** Returns the bytes per second that the first peer sent between two times, in seconds from the start. */
function uploadRate({ events, survivors }: Outcome, from: number, to: number): number {
  const points = events.flatMap((event) => {
    const seconds = (event.atMs - events[0]!.atMs) / 1000;
    const isWanted = event.type === 'progress' && event.peer === survivors[0] && seconds >= from && seconds <= to;
    return isWanted ? [{ seconds, bytes: event.progress.bytesSent }] : [];
  });
  const [first, last] = [points[0]!, points.at(-1)!];
  return (last.bytes - first.bytes) / (last.seconds - first.seconds);
}

test.each([
  [100, 1],
  [1, 1],
  [10, 50],
])(
  'on %i Mbit/s with %i ms of latency, peers keep computing and do not overload the link',
  async (mbits, latencyMs) => {
    const outcome = await swarm({ link: linkOf(mbits, latencyMs) });
    expectOneModel(outcome, PEERS);
    expect(uploadRate(outcome, 2, 10)).toBeLessThan(BYTES_PER_MBIT * mbits);
    for (const report of outcome.reports) {
      expect(computeShare(report)).toBeGreaterThanOrEqual(0.9);
      expect(report.accuracy).toBeGreaterThan(0.4);
    }
  },
);

test('a budget is used but not exceeded', async () => {
  const budgetBytesPerSecond = 40_000;
  const outcome = await swarm({}, { exchange: { budgetBytesPerSecond }, limits: lasting(15) });
  expectOneModel(outcome, PEERS);
  const share = uploadRate(outcome, 2, 15) / budgetBytesPerSecond;
  expect(share).toBeGreaterThan(0.3);
  expect(share).toBeLessThan(1.05);
});

test('peers send less while the link is slow, and more once it has recovered', async () => {
  const faults = [
    { kind: 'relink', atMs: 3_000, link: linkOf(0.2) },
    { kind: 'relink', atMs: 18_000, link: linkOf(100) },
  ] as const;
  const outcome = await swarm({ faults }, { limits: lasting(25) });
  expectOneModel(outcome, PEERS);
  expect(uploadRate(outcome, 11, 18)).toBeLessThan(0.2 * BYTES_PER_MBIT);
  expect(uploadRate(outcome, 21, 25)).toBeGreaterThan(0.4 * BYTES_PER_MBIT);
  for (const report of outcome.reports) expect(computeShare(report)).toBeGreaterThan(0.8);
});

test('peers whose steps outlast the drain timeout end with one model', async () => {
  const faults = [{ kind: 'slow', atMs: 0, peer: 2, slowness: 1.7 }] as const;
  const outcome = await swarm({ faults, model: { stepMs: 60_000, evaluationMs: 5 } }, { limits: lasting(1) });
  expectOneModel(outcome, PEERS);
  expect(outcome.events).not.toContainEqual(expect.objectContaining({ code: 'INCOMPLETE' }));
});

test('one seed gives the same events and weights', async () => {
  const run = () => swarm({ link: { ...linkOf(1), jitterMs: 5 } }, { limits: lasting(3) });
  const [first, second] = [await run(), await run()];
  expect(JSON.stringify(second.events)).toBe(JSON.stringify(first.events));
  expect(second.replicas).toEqual(first.replicas);
});
