/** @module-tag slow */
import { afterAll, describe, expect, test, vi } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import type { Fault } from '../../runner/simulator/faults.ts';
import { ReplicatedSum } from '../../src/sum/replicated-sum.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import type { TrainerSwarmInit } from '../support/trainer-swarm.ts';
import { describeBothExchanges } from './both-exchanges.ts';
import { expectExactlyOnce, expectOneModel, type Outcome, runAudited } from './law.ts';
import { digits, fourPeers, prepared, samplesOf, withDefaultExchange } from './small-swarm.ts';

const { dataset, samples } = digits({ train: 1_000, test: 500 }, 200);
const { manifest: pinned, compute } = await prepared({
  ...fourPeers,
  name: 'churn',
  seed: 3,
  // At the default rate, this small model loses hidden units even with all-reduce.
  training: { ...fourPeers.training, learningRate: 0.05 },
  evaluation: { everySamples: 4_000 },
  limits: { samples: samplesOf(200) },
});
afterAll(() => compute.dispose());

/** A round has two steps. */
const STEP_MS = 80;
/** For tests that need many steps. */
const fast = { model: { stepMs: STEP_MS / 2, evaluationMs: 5 } };
/** Holds about three seconds of updates from all origins. */
const TINY_LOG_BYTES = 52_500;

const ofType = <T extends PeerEvent['type']>(events: readonly PeerEvent[], type: T) =>
  events.filter((event): event is Extract<PeerEvent, { type: T }> => event.type === type);

const originsOf = ({ reports }: Outcome, name: string) =>
  Object.keys(reports[0]!.vector).filter((origin) => origin.startsWith(`${name}/`));

/** Checks that no peer was blocked on the exchange for more than three fast rounds at a time. */
function expectNoPause(reports: Outcome['reports']): void {
  for (const { longestBlockSeconds } of reports) expect(longestBlockSeconds).toBeLessThan(3 * 0.08);
}

/** By default, a run lasts for a few seconds after its last fault. */
function swarmsOf(manifest: Manifest) {
  return (faults: readonly Fault[], init: Partial<TrainerSwarmInit> = {}): Promise<Outcome> => {
    const { model = { stepMs: STEP_MS, evaluationMs: 5 } } = init;
    const rounds = Math.ceil((Math.max(2_000, ...faults.map(({ atMs }) => atMs)) + 3_000) / (2 * model.stepMs));
    const short = { ...manifest, limits: { ...manifest.limits, samples: samplesOf(rounds) } };
    const around = { manifest: short, link: { latencyMs: 5, jitterMs: 20 }, model, faults, checkpointSeconds: 1 };
    return runAudited({ compute, dataset, samples }, { ...around, ...init });
  };
}

describeBothExchanges(pinned, (manifest) => {
  const swarm = swarmsOf(manifest);

  describe('a peer that restarts after a crash', () => {
    test('does not set the others back with its old weights, and a new peer starts as accurate as the others', async () => {
      // At this learning rate, the shared weights do not get worse on their own.
      const calm = {
        ...manifest,
        training: { ...manifest.training, learningRate: 0.01 },
        evaluation: { ...manifest.evaluation, everySamples: 1_000 },
      };
      const outcome = await swarm(
        [
          { kind: 'freeze-disk', peer: 3, atMs: 2_500 },
          { kind: 'crash', peer: 3, atMs: 7_000 },
          { kind: 'start', peer: 3, atMs: 9_000 },
          { kind: 'start', peer: 4, atMs: 12_000 },
        ],
        { ...fast, manifest: calm, logBytes: 2 * TINY_LOG_BYTES },
      );
      const evaluations = ofType(outcome.events, 'evaluation');
      const meanAccuracy = (fromMs: number) => {
        const within = evaluations.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + 2_000);
        return within.reduce((sum, { accuracy }) => sum + accuracy!, 0) / within.length;
      };
      const back = ofType(outcome.events, 'started').findLast(({ peer }) => peer === 'peer-3')!;
      expect(meanAccuracy(back.atMs)).toBeGreaterThan(meanAccuracy(back.atMs - 2_000) - 0.003);
      const first = evaluations.find(({ peer }) => peer === 'peer-4')!;
      expect(first.accuracy).toBeGreaterThan(meanAccuracy(first.atMs - 2_000) - 0.01);
    });

    test('resumes from its checkpoint and catches up from the update logs, including its own later updates', async () => {
      const outcome = await swarm(
        [
          { kind: 'crash', peer: 3, atMs: 4_700 },
          { kind: 'start', peer: 3, atMs: 6_000 },
        ],
        fast,
      );
      expectOneModel(outcome, 4);
      expectNoPause(outcome.reports.slice(0, 3));
      const [restored] = ofType(outcome.events, 'restored');
      expect(restored!.rounds).toBeGreaterThan(20);
      expect(ofType(outcome.events, 'adopted')).toEqual([]);
      const [former, latter] = originsOf(outcome, 'peer-3');
      // Updates published between the checkpoint and the crash are included, under the previous origin.
      expect(outcome.reports[0]!.vector[former!]).toBeGreaterThan(restored!.rounds);
      expect(outcome.reports[0]!.vector[latter!]).toBeGreaterThan(20);
    });

    test('loads a snapshot before its first round if the update logs do not go back far enough', async () => {
      const outcome = await swarm(
        [
          { kind: 'freeze-disk', peer: 3, atMs: 2_500 },
          { kind: 'crash', peer: 3, atMs: 5_000 },
          { kind: 'start', peer: 3, atMs: 9_000 },
        ],
        { logBytes: TINY_LOG_BYTES },
      );
      expectOneModel(outcome, 4);
      const adopted = ofType(outcome.events, 'adopted').filter(({ peer }) => peer === 'peer-3');
      // The default exchange fills this log within a round or two, so the first snapshot may be outdated on arrival.
      expect([1, 2]).toContain(adopted.length);
      const started = ofType(outcome.events, 'started').filter(({ peer }) => peer === 'peer-3');
      expect(adopted.at(-1)!.atMs).toBeLessThanOrEqual(started[1]!.atMs);
    });
  });

  test('two pairs converge to one model if the logs do not cover their split, and the side that is behind resends its updates', async () => {
    const outcome = await swarm(
      [
        { kind: 'part', peers: [0, 1], atMs: 2_000 },
        { kind: 'part', peers: [], atMs: 9_000 },
      ],
      { logBytes: TINY_LOG_BYTES },
    );
    expectOneModel(outcome, 4);
    const adopted = ofType(outcome.events, 'adopted');
    const giving = new Set(adopted.filter(({ putBack }) => putBack > 0).map(({ peer }) => peer));
    expect([...giving].sort()).toEqual(giving.has('peer-0') ? ['peer-0', 'peer-1'] : ['peer-2', 'peer-3']);
    expect(adopted.filter(({ lost }) => lost > 0)).toEqual([]);
    // A peer that crashes now must not restart with those updates in its shared sum, because it will publish them
    // again.
    for (const { peer, atMs } of adopted.filter(({ putBack }) => putBack > 0)) {
      const made = ofType(outcome.events, 'checkpointed').filter((event) => event.peer === peer);
      expect(made.some((event) => event.atMs === atMs)).toBe(true);
    }
  });
});

describe('with the default exchange', () => {
  const manifest = withDefaultExchange(pinned);
  const swarm = swarmsOf(manifest);

  test('when one of four peers crashes permanently, the others reach the target without pausing', async () => {
    const reachable = {
      ...manifest,
      target: { ...manifest.target, value: 0.7 },
      limits: { ...manifest.limits, samples: samplesOf(600) },
    };
    const outcome = await swarm([{ kind: 'crash', peer: 3, atMs: 1_500 }], { ...fast, manifest: reachable });
    expectOneModel(outcome, 3);
    const finishing = ofType(outcome.events, 'finishing');
    expect(finishing.map(({ reason }) => reason)).toEqual(['target', 'target', 'target']);
    for (const { rounds } of outcome.reports) expect(rounds).toBeGreaterThan(1_500 / 80);
    expectNoPause(outcome.reports);
  });

  test('a peer resumes even if all other peers crashed too', async () => {
    const all = [0, 1, 2, 3];
    const outcome = await swarm([
      ...all.map((peer): Fault => ({ kind: 'crash', peer, atMs: 4_500 + 7 * peer })),
      ...all.map((peer): Fault => ({ kind: 'start', peer, atMs: 5_000 })),
    ]);
    expectOneModel(outcome, 4);
    expect(ofType(outcome.events, 'restored')).toHaveLength(4);
  });

  test('a peer that joins late immediately gets all updates, including those of peers that have left', async () => {
    const outcome = await swarm(
      [
        { kind: 'crash', peer: 1, atMs: 3_000 },
        { kind: 'start', peer: 4, atMs: 8_000 },
      ],
      { ...fast, logBytes: 2 * TINY_LOG_BYTES },
    );
    // The new peer duplicates another peer's shard, and the departed peer's shard is unassigned.
    expectOneModel(outcome, 4, ['TOO_FAR_BEHIND']);
    expect(originsOf(outcome, 'peer-1')).toHaveLength(1);
    const [evaluation] = ofType(outcome.events, 'evaluation').filter(({ peer }) => peer === 'peer-4');
    const swarmAccuracy = ofType(outcome.events, 'evaluation')
      .filter(({ peer, atMs }) => peer !== 'peer-4' && atMs < evaluation!.atMs)
      .at(-1)!.accuracy;
    expect(evaluation!.accuracy).toBeGreaterThan(swarmAccuracy! - 0.05);
    expect(ofType(outcome.events, 'adopted').filter(({ peer }) => peer === 'peer-4')).toHaveLength(1);
  });

  test('a peer that joins as the run stops evaluates the shared weights, not its initial weights', async () => {
    const short = { manifest: { ...manifest, limits: { ...manifest.limits, samples: samplesOf(30) } } };
    const { events } = await swarm([], short);
    const stoppedMs = ofType(events, 'finishing')[0]!.atMs - events[0]!.atMs;
    const outcome = await swarm([{ kind: 'start', peer: 4, atMs: stoppedMs - 100 }], short);
    expectOneModel(outcome, 5);
    expect(outcome.reports[4]!.rounds).toBe(0);
    for (const { peer, accuracy } of ofType(outcome.events, 'evaluation'))
      if (peer === 'peer-4') expect(accuracy).toBeGreaterThan(outcome.reports[0]!.accuracy! - 0.05);
  });

  test('peers prune their replicas identically whether they stayed, restarted or joined late', async () => {
    const small = { ...manifest, compression: { enabled: true, density: 0.1, levels: 8 } };
    // The masks are final after 9.6 s, and codebooks exist after 11.2 s.
    const outcome = await swarm(
      [
        { kind: 'crash', peer: 3, atMs: 8_000 },
        { kind: 'start', peer: 3, atMs: 12_000 },
        { kind: 'start', peer: 4, atMs: 12_500 },
      ],
      { ...fast, manifest: small },
    );
    expectOneModel(outcome, 5);
    const [first, ...others] = outcome.reports;
    expect(first!.replicaBytes).toBeLessThan(first!.denseBytes / 20);
    for (const { replicaBytes, accuracy } of others) {
      expect(Math.abs(replicaBytes / first!.replicaBytes - 1)).toBeLessThan(0.2);
      expect(Math.abs(accuracy! - first!.accuracy!)).toBeLessThan(0.04);
    }
  });

  test('two pairs converge to one model without losing updates if the update logs cover their split', async () => {
    const outcome = await swarm([
      { kind: 'part', peers: [0, 1], atMs: 3_000 },
      { kind: 'part', peers: [], atMs: 6_000 },
    ]);
    expectOneModel(outcome, 4);
    expect(ofType(outcome.events, 'adopted')).toEqual([]);
    expect(Object.values(outcome.reports[0]!.vector).reduce((sum, to) => sum + to, 0)).toBe(outcome.published.count);
  });

  test('a bit flip in a replica is reported, and repaired with a snapshot from another peer', async () => {
    const { apply } = ReplicatedSum.prototype;
    let applied = 0;
    const spy = vi.spyOn(ReplicatedSum.prototype, 'apply').mockImplementation(function (this: ReplicatedSum, update) {
      const order = apply.call(this, update);
      if (++applied === 100) this.values[77]! ^= 1 << 20;
      return order;
    });
    const outcome = await swarm([]);
    spy.mockRestore();
    expectExactlyOnce(outcome);
    const warnings = ofType(outcome.events, 'warning');
    expect(new Set(warnings.map(({ code, peer }) => `${code} ${peer}`))).toEqual(
      new Set([`REPLICA_DRIFTED ${warnings[0]!.peer}`]),
    );
    expect(ofType(outcome.events, 'adopted').map(({ peer }) => peer)).toEqual([warnings[0]!.peer]);
    expect(new Set(outcome.reports.map(({ fingerprint }) => fingerprint)).size).toBe(1);
  });
});
