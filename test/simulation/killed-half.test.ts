/** @module-tag slow */
import { expect, test } from 'vitest';
import type { Fault } from '../../runner/simulator/faults.ts';
import { START_MS } from '../../src/config/simulation.ts';
import { seededRandom } from '../../src/support/random.ts';
import { expectOneModel, runAudited } from './law.ts';
import { digits, fourPeers, prepared } from './small-swarm.ts';

const PEERS = 8;
const BATCH = 16;
const MINUTE_MS = 60_000;
/** The time that a restarted process takes to load. */
const AWAY_MS = 5_000;
const STEP_MS = 400;
const MINUTES = [1, 2, 3];
/** Reached as the learning rate decays, so long after the last kill that one round hardly changes a share of time. */
const TARGET = 0.825;

test('with four of eight peers killed every minute, the others keep training and all reach the target', async () => {
  const { dataset, samples } = digits({ train: 2_000, test: 500 }, 500);
  const { manifest, compute } = await prepared({
    ...fourPeers,
    name: 'killed-half',
    peers: PEERS,
    training: { batchSize: BATCH, learningRate: 0.05 },
    exchange: { strategy: 'partial' as const, localSteps: 4, partitions: 2, density: 0.05 },
    evaluation: { everySamples: 8_000 },
    target: { value: TARGET },
    limits: { samples: 160_000, seconds: 1200 },
  });
  const random = seededRandom(4);
  const victims = MINUTES.map(() =>
    random.shuffle(Uint32Array.from({ length: PEERS }, (_, k) => k)).slice(0, PEERS / 2),
  );
  const faults = MINUTES.flatMap((minute, turn) =>
    [...victims[turn]!].flatMap((peer): Fault[] => [
      { kind: 'crash', peer, atMs: minute * MINUTE_MS },
      { kind: 'start', peer, atMs: minute * MINUTE_MS + AWAY_MS },
    ]),
  );
  const surroundings = { link: { latencyMs: 5, jitterMs: 20 }, model: { stepMs: STEP_MS, evaluationMs: 50 } };
  const outcome = await runAudited(
    { compute, dataset, samples },
    { manifest, ...surroundings, faults, checkpointSeconds: 10 },
  );
  compute.dispose();

  // The target is reached again if the last updates pushed the accuracy below it.
  expectOneModel(outcome, PEERS, ['TOO_FAR_BEHIND', 'TARGET_LOST']);
  const { events, reports } = outcome;
  const finishing = events.flatMap((event) => (event.type === 'finishing' ? [event] : []));
  expect(new Set(finishing.map(({ reason }) => reason))).toEqual(new Set(['target']));
  expect(finishing.at(-1)!.atMs - START_MS).toBeGreaterThan(MINUTES.length * MINUTE_MS);
  for (const { accuracy } of reports) expect(accuracy).toBeGreaterThanOrEqual(TARGET);

  // Measure the share of time that the survivors of each kill spent on training steps until the next kill, or until
  // the swarm stops on purpose to evaluate its final model.
  const targetMs = finishing[0]!.atMs - START_MS;
  for (const [turn, minute] of MINUTES.entries()) {
    for (let peer = 0; peer < PEERS; peer++) {
      if (victims[turn]!.includes(peer)) continue;
      const reports = events.flatMap((event) => {
        const atMs = event.atMs - START_MS;
        const isWithin = atMs >= minute * MINUTE_MS && atMs < Math.min(targetMs, (minute + 1) * MINUTE_MS);
        return event.type === 'progress' && event.peer === `peer-${peer}` && isWithin
          ? [{ atMs, ...event.progress }]
          : [];
      });
      const first = reports[0]!;
      const last = reports.at(-1)!;
      const computedMs = ((last.samples - first.samples) / BATCH) * STEP_MS;
      expect(computedMs / (last.atMs - first.atMs)).toBeGreaterThan(0.95);
    }
  }
});
