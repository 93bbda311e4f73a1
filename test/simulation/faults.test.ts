/** @module-tag slow */
import { beforeAll, describe, expect, test } from 'vitest';
import type { Fault } from '../../runner/simulator/faults.ts';
import { seededRandom } from '../../src/support/random.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import type { Compute } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { pinnedManifest } from '../support/manifest.ts';
import type { TrainerSwarmInit } from '../support/trainer-swarm.ts';
import { describeBothExchanges } from './both-exchanges.ts';
import { expectExactlyOnce, expectOneModel, type Outcome, runAudited } from './law.ts';
import { perceptron, withDefaultExchange } from './small-swarm.ts';

await chooseBackend('wasm');
const dataset = digitsDataset({ seed: 1, train: 400, test: 50 });
const samples = evaluationSamples(dataset, 50, seededRandom(1));
const pinned = pinnedManifest({
  peers: 4,
  model: { topology: { ...modelSpecOf(perceptron(4).toJSON(null, false)).topology } },
  training: { batchSize: 4 },
  exchange: { strategy: 'partial' as const, localSteps: 1 },
  evaluation: { everySamples: 2_000, samples: 50 },
  target: { value: 1 },
  limits: { samples: 4 * 4 * 150, seconds: 600 },
});

let compute: Compute;
beforeAll(async () => {
  compute = await createCompute({ topology: pinned.model.topology, backend: 'wasm' });
});

function swarmsOf(manifest: Manifest) {
  return (link: TrainerSwarmInit['link'], faults: readonly Fault[] = [], stepMs = 200): Promise<Outcome> => {
    const model = { stepMs, evaluationMs: 5 };
    return runAudited({ compute, dataset, samples }, { manifest, link, model, faults });
  };
}

describeBothExchanges(pinned, (manifest) => {
  const swarm = swarmsOf(manifest);

  test('repeated disconnections and reordering between channels do not change the model', async () => {
    const outcome = await swarm({ latencyMs: 5, jitterMs: 20, overtakingMs: 50, connectionMs: 5_000 }, [
      { kind: 'disconnect', peer: 0, other: 1, atMs: 3_000 },
      { kind: 'relink', link: { latencyMs: 5 }, atMs: 25_000 },
    ]);
    // The peers train on different weights meanwhile, so the guard may reject an update.
    expectOneModel(outcome, 4, ['UPDATE_DISCARDED']);
    const losses = outcome.events.filter((event) => event.type === 'member' && event.state === 'silent');
    expect(losses.length).toBeGreaterThan(10);
  });

  test('if a one-way failure lasts until connections drop, other peers relay the missing updates', async () => {
    const faults: Fault[] = [
      { kind: 'block', from: [0], to: [3], atMs: 3_000 },
      { kind: 'block', from: [], to: [], atMs: 80_000 },
    ];
    const outcome = await swarm({ latencyMs: 5, jitterMs: 20 }, faults, 600);
    expectOneModel(outcome, 4, ['TOO_FAR_BEHIND', 'PEER_UNREACHABLE', 'PEER_LATE', 'UPDATE_DISCARDED']);
    expect(outcome.events.some((event) => event.type === 'member' && event.state === 'back')).toBe(true);
  });

  test('corrupted bytes are reported with an error code, and every peer finishes', async () => {
    // Corruption starts after the handshake. A corrupted first hello looks like a different manifest, which stops a peer.
    const link = { latencyMs: 5, corruption: 0.02 };
    const { events, reports } = await swarm({ latencyMs: 5 }, [{ kind: 'relink', link, atMs: 2_000 }]);
    expect(reports).toHaveLength(4);
    const codes = new Set(events.flatMap((event) => (event.type === 'warning' ? [event.code] : [])));
    expect([...codes]).toContain('MESSAGE_INVALID');
    expect(reports.reduce((sum, { invalidMessages }) => sum + invalidMessages, 0)).toBeGreaterThan(5);
    // Corrupted updates that still decode are accounted for: each shared sum equals the updates applied to it.
    expect(reports.every(({ fingerprintHolds }) => fingerprintHolds)).toBe(true);
  });

  test('a slow peer takes fewer steps and does not delay the others', async () => {
    const { reports } = await swarm({ latencyMs: 5 }, [{ kind: 'slow', peer: 3, slowness: 5, atMs: 0 }]);
    const [fast, , , slow] = reports.map(({ rounds }) => rounds);
    expect(fast! / slow!).toBeGreaterThan(4);
    expect(fast! / slow!).toBeLessThan(6);
    expect(reports[0]!.blockedSeconds).toBe(0);
  });

  test('two peers that cannot reach each other exchange updates through a third, and both warn', async () => {
    const outcome = await swarm({ latencyMs: 5 }, [{ kind: 'block', from: [1], to: [2], atMs: 0 }]);
    const { events, reports } = outcome;
    expectExactlyOnce(outcome);
    expect(new Set(reports.map(({ fingerprint }) => fingerprint)).size).toBe(1);
    // Relayed updates are as fresh as direct ones.
    for (const { updateAgeSeconds } of reports) expect(updateAgeSeconds!.p99).toBeLessThan(5);
    const unreachable = events.flatMap((event) =>
      event.type === 'warning' && event.code === 'PEER_UNREACHABLE' ? [[event.peer, event.message]] : [],
    );
    expect(unreachable).toEqual([
      ['peer-1', expect.stringContaining('shard 2 at /simulated/peer-2')],
      ['peer-2', expect.stringContaining('shard 1 at /simulated/peer-1')],
    ]);
  });

  test('a very slow learner holds up only a pinned plan, and every other peer then warns once', async () => {
    const { events, reports } = await swarm({ latencyMs: 5 }, [{ kind: 'slow', peer: 3, slowness: 100, atMs: 2_000 }]);
    const late = events.flatMap((event) => (event.type === 'warning' && event.code === 'PEER_LATE' ? [event] : []));
    // The default exchange applies updates while the learner computes.
    const warnings = manifest === pinned ? 3 : 0;
    expect(new Set(late.map(({ peer }) => peer)).size).toBe(warnings);
    expect(late).toHaveLength(warnings);
    expect(reports[0]!.blockedSeconds > 0).toBe(manifest === pinned);
    for (const { message } of late)
      expect(message).toMatch(/^shard 3 at \S+ has not yet applied \d+ updates from this peer/);
    expect(reports).toHaveLength(4);
  });
});

describe('with the default exchange', () => {
  const swarm = swarmsOf(withDefaultExchange(pinned));

  test('a one-way network failure does not split the swarm permanently', async () => {
    const outcome = await swarm({ latencyMs: 5, jitterMs: 20 }, [
      { kind: 'block', from: [0], to: [2, 3], atMs: 3_000 },
      { kind: 'block', from: [], to: [], atMs: 20_000 },
    ]);
    // The peers train on different weights meanwhile, so the guard may reject an update.
    expectOneModel(outcome, 4, ['PEER_LATE', 'UPDATE_DISCARDED']);
  });

  test('a peer that is cut off says so, waits at the end, and finishes with the others if they return', async () => {
    const alone = (peers: number[], atMs: number): Fault => ({ kind: 'part', peers, atMs });
    // Neither half has a majority, and each uses up the samples before the partition heals.
    const outcome = await swarm({ latencyMs: 5 }, [alone([0, 1], 3_000), alone([], 100_000)]);
    expectOneModel(outcome, 4, ['PEER_LATE', 'TOO_FAR_BEHIND']);
    expect(outcome.reports.map(({ complete }) => complete)).toEqual([true, true, true, true]);
    const warnings = outcome.events.filter((event) => event.type === 'warning' && event.code === 'CUT_OFF');
    expect(warnings.map(({ atMs }) => atMs - outcome.events[0]!.atMs < 10_000)).toEqual([true, true, true, true]);
  });

  test('if a partition never heals, no model is complete, and only the minority is cut off', async () => {
    const { reports } = await swarm({ latencyMs: 5 }, [{ kind: 'part', peers: [0], atMs: 3_000 }]);
    expect(reports.map(({ complete }) => complete)).toEqual([false, false, false, false]);
    expect(reports.map(({ cutOff }) => cutOff)).toEqual([true, false, false, false]);
  });
});
