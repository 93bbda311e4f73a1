import { layers, sequential } from '@tensorflow/tfjs-layers';
import { beforeAll, describe, expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { seededRandom } from '../../src/support/random.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { resolveScenario, type ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { runVirtualSwarm, type TrainerSwarmInit } from '../support/trainer-swarm.ts';

const dataset = digitsDataset({ seed: 1, train: 300, test: 20 });
const samples = evaluationSamples(dataset, 20, seededRandom(1));
/** Egress is measured from this time on. The planner has measured the link by then. */
const SETTLED_SECONDS = 6;

/** The time at which a link changes. The peers have connected by then. */
const CHANGE_MS = 10_000;

beforeAll(() => chooseBackend('wasm'));

async function swarm(
  fields: Pick<ScenarioDefinition, 'peers' | 'exchange'> & { seconds: number },
  around: Pick<TrainerSwarmInit, 'link' | 'faults'> = { link: { latencyMs: 20, jitterMs: 5 } },
): Promise<readonly PeerEvent[]> {
  const { seconds, ...rest } = fields;
  const definition: ScenarioDefinition = {
    name: 'egress',
    model: () =>
      sequential({
        layers: [layers.dense({ inputShape: [784], units: 16, activation: 'relu' }), layers.dense({ units: 10 })],
      }),
    training: { batchSize: 4, learningRate: 0.05, schedule: 'constant' },
    evaluation: { everySamples: 1e9, samples: 20 },
    target: { value: 1 },
    limits: { samples: 1e9, seconds },
    ...rest,
  };
  const manifest = await manifestOf(resolveScenario(definition), process.cwd());
  const compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
  try {
    const init = { manifest, ...around, model: { stepMs: 50, evaluationMs: 5 } };
    return (await runVirtualSwarm({ compute, dataset, samples }, init)).events;
  } finally {
    compute.dispose();
  }
}

/** Returns the bytes per second that each peer sent between two times, given in seconds from the start. */
function egressOf(events: readonly PeerEvent[], from: number, to: number): number[] {
  const startMs = events.find(({ type }) => type === 'started')!.atMs;
  const points = new Map<string, { atMs: number; bytesSent: number }[]>();
  for (const event of events) {
    if (event.type !== 'progress') continue;
    const second = (event.atMs - startMs) / 1000;
    if (second < from || second > to) continue;
    const point = { atMs: event.atMs, bytesSent: event.progress.bytesSent };
    points.set(event.peer, [...(points.get(event.peer) ?? []), point]);
  }
  return [...points.values()].map((course) => {
    const first = course[0]!;
    const last = course.at(-1)!;
    return (1000 * (last.bytesSent - first.bytesSent)) / (last.atMs - first.atMs);
  });
}

describe('exchange auto', { tags: 'slow' }, () => {
  test.each([
    [3, 2_000],
    // With gossip, a peer mostly sends relayed updates, and some peers relay more than others.
    [18, 6_000],
  ])('%i peers with a budget of %i bytes a second each use most of it, and no more', async (peers, budget) => {
    const exchange = { strategy: 'adaptive' as const, budgetBytesPerSecond: budget };
    const events = await swarm({ peers, exchange, seconds: 21 });
    const sent = egressOf(events, SETTLED_SECONDS, 21);
    expect(sent).toHaveLength(peers);
    for (const bytesPerSecond of sent) {
      expect(bytesPerSecond / budget).toBeGreaterThan(0.7);
      expect(bytesPerSecond / budget).toBeLessThan(1.05);
    }
  });

  test.each([
    ['falls to a tenth', 20_000, 2_000],
    ['grows tenfold', 2_000, 20_000],
  ])('the send rate adapts within 30 s when the link %s', async (_, before, after) => {
    const linkOf = (bytesPerSecond: number) => ({ latencyMs: 20, jitterMs: 5, bytesPerSecond });
    const faults = [{ kind: 'relink' as const, atMs: CHANGE_MS, link: linkOf(after) }];
    const events = await swarm(
      { peers: 3, exchange: { strategy: 'adaptive' }, seconds: 85 },
      { link: linkOf(before), faults },
    );

    const sent = egressOf(events, CHANGE_MS / 1000 + 30, 85);
    for (const bytesPerSecond of sent) {
      expect(bytesPerSecond).toBeLessThan(1.1 * after);
      // The planner leaves a quarter of the link free, and counts time in a queue as low bandwidth.
      expect(bytesPerSecond).toBeGreaterThan(0.3 * after);
    }
  });

  test('every tuning decision is reported', async () => {
    const events = await swarm({ peers: 3, exchange: { strategy: 'adaptive' }, seconds: 6 });
    const tuned = events.flatMap((event) => (event.type === 'tuned' ? [event] : []));
    expect(new Set(tuned.map(({ peer }) => peer)).size).toBe(3);
    for (const { localSteps, partitions, allowedBytesPerSecond } of tuned) {
      expect(Math.min(localSteps, partitions)).toBeGreaterThanOrEqual(1);
      expect(allowedBytesPerSecond).toBeGreaterThan(0);
    }
  });
});
