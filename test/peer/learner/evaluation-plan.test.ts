import { beforeEach, describe, expect, test, vi } from 'vitest';
import { EvaluationPlan } from '../../../peer/learner/evaluation-plan.ts';
import type { EvaluationScope } from '../../../peer/learner/learner.ts';
import type { ReplicaScores } from '../../../peer/learner/learner-runner.ts';
import { Members } from '../../../peer/membership/members.ts';
import { strategyNamed } from '../../../peer/strategies/registry.ts';
import { isSynchronous } from '../../../peer/strategies/strategy.ts';
import type { PeerState } from '../../../protocols/status/messages.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { swarmConfigOf } from '../../../trainer/learner/swarm-config-of.ts';
import { testManifest } from '../../support/manifest.ts';
import { statusOf } from '../../support/status.ts';

function planFor(manifest: ReturnType<typeof testManifest>) {
  return new EvaluationPlan(
    swarmConfigOf(manifest),
    isSynchronous(strategyNamed(manifest.exchange.strategy), swarmConfigOf(manifest).exchange),
  );
}

const TARGET = 0.9;
const STAND_IN = 400;
const DEVIATION = Math.sqrt((TARGET * (1 - TARGET)) / STAND_IN);
let members: Members;

beforeEach(() => {
  members = new Members(new VirtualClock(), () => {});
});

const planOf = (shard = 0, peers = 4, exchange: NonNullable<Parameters<typeof testManifest>[0]>['exchange'] = {}) => {
  const evaluation = { everySamples: 1000, samples: STAND_IN };
  const plan = planFor(testManifest({ peers, evaluation, exchange, target: { value: TARGET } }));
  plan.begin(shard);
  return plan;
};

/** The scores of one evaluation: the accuracy on the subset and on the whole test set. */
const scoring = (subset: number, whole: number, replicaBytes: number | null = null) => {
  const asked: boolean[] = [];
  const score = async (scope: EvaluationScope): Promise<ReplicaScores> => {
    const all = scope !== 'subset';
    asked.push(all);
    return {
      accuracy: all ? whole : subset,
      loss: 1,
      replicaBytes,
      latentAccuracy: 0,
      whole: all,
      tookMs: 1,
      fingerprintHolds: true,
    };
  };
  return { asked, score };
};

function confirm(name: string, confirmedAtSamples: number | null, state: PeerState = 'training'): void {
  if (members.get(name) === undefined) members.admit(name);
  members.onStatus(name, statusOf(name, { confirmedAtSamples, state }));
}

test('a confirmation dated far in the future is ignored', () => {
  const plan = planOf();
  confirm('a', 2 ** 47);
  confirm('b', 2 ** 47);
  expect(plan.converged(members, 1000)).toBe(false);
  confirm('a', 1000);
  confirm('b', 1900);
  expect(plan.converged(members, 1000)).toBe(true);
});

test('an evaluation that stops early reports its time but not its scores', async () => {
  const plan = planOf();
  const { score } = scoring(1, 0.5);
  const ofFew = async (scope: EvaluationScope) => ({ ...(await score(scope)), whole: false });
  expect(await plan.evaluate(300, ofFew)).toMatchObject([{ accuracy: 1, whole: false, tookMs: 2 }]);
  expect(plan.confirmedAtSamples).toBeNull();
});

test('the target is confirmed only if the model is accurate and small at the same time', async () => {
  const manifest = testManifest({ peers: 4, target: { value: TARGET, replicaBytes: 10_000 } });
  const plan = planFor(manifest);
  await plan.evaluate(100, scoring(1, 1, 10_001).score);
  expect(plan.confirmedAtSamples).toBeNull();
  await plan.evaluate(200, scoring(0, TARGET - 0.01, 9_000).score);
  expect(plan.confirmedAtSamples).toBeNull();
  await plan.evaluate(300, scoring(1, TARGET, 10_000).score);
  expect(plan.confirmedAtSamples).toBe(300);
});

describe('an evaluation is due', () => {
  test.each([{ strategy: 'all-reduce' }, { strategy: 'partial', staleness: 1 }] as const)(
    'at the same time for peers that wait for each other: %o',
    (exchange) => {
      for (const shard of [0, 3]) {
        const plan = planOf(shard, 4, exchange);
        expect(plan.isDue(999, members)).toBe(false);
        expect(plan.isDue(1000, members)).toBe(true);
      }
    },
  );

  test('once per interval of swarm samples, at a different offset for each peer', async () => {
    const places = [];
    for (let shard = 0; shard < 4; shard++) {
      const plan = planOf(shard);
      const due: number[] = [];
      for (let samples = 0; samples <= 3000; samples += 10) {
        if (!plan.isDue(samples, members)) continue;
        due.push(samples);
        await plan.evaluate(samples, scoring(0, 0).score);
      }
      places.push(due);
    }
    expect(places).toEqual([
      [250, 1250, 2250],
      [500, 1500, 2500],
      [750, 1750, 2750],
      [1000, 2000, 3000],
    ]);
  });

  test('only once if the swarm skips several intervals', async () => {
    const plan = planOf();
    expect(plan.isDue(5100, members)).toBe(true);
    await plan.evaluate(5100, scoring(0, 0).score);
    expect([plan.isDue(5200, members), plan.isDue(5250, members)]).toEqual([false, true]);
  });

  test('early if another peer has confirmed, after a quarter of the interval', async () => {
    const plan = planOf();
    await plan.evaluate(300, scoring(0, 0).score);
    confirm('a', null);
    expect(plan.isDue(600, members)).toBe(false);
    confirm('a', 310);
    expect([plan.isDue(549, members), plan.isDue(550, members)]).toEqual([false, true]);
    members.disconnected('a');
    expect(plan.isDue(600, members)).toBe(false);
  });

  test('not early if this peer has already confirmed', async () => {
    const plan = planOf();
    confirm('a', 300);
    await plan.evaluate(300, scoring(1, 1).score);
    expect(plan.isDue(1200, members)).toBe(false);
  });
});

describe('the whole test set', () => {
  test.each([
    ['is left alone far below the target', TARGET - 2.1 * DEVIATION, 1, [false], null],
    ['is asked where chance may hide the target', TARGET - 1.9 * DEVIATION, TARGET, [false, true], 300],
    ['confirms', TARGET, TARGET, [false, true], 300],
    ['may say otherwise', TARGET, 0.5, [false, true], null],
  ])('%s', async (_what, subset, whole, asked, confirmed) => {
    const plan = planOf();
    const scores = scoring(subset, whole);
    const found = await plan.evaluate(300, scores.score);
    expect([scores.asked, plan.confirmedAtSamples]).toEqual([asked, confirmed]);
    expect(found.map(({ whole }) => whole)).toEqual(asked);
    expect(plan.converged(members, 300)).toBe(confirmed !== null);
  });

  test('is evaluated according to its last observed gap to the subset', async () => {
    const plan = planOf();
    await plan.evaluate(300, scoring(TARGET, TARGET - 0.02).score);
    const near = scoring(TARGET + 0.019 - DEVIATION, 1);
    await plan.evaluate(1300, near.score);
    const there = scoring(TARGET + 0.021 - DEVIATION, 1);
    await plan.evaluate(2300, there.score);
    expect([near.asked, there.asked]).toEqual([[false], [false, true]]);
  });

  test('is no longer evaluated after too many final models missed the target', async () => {
    const plan = planOf();
    const missed = await scoring(0, TARGET - 0.01).score('final');
    const scores = scoring(1, 1);
    for (let misses = 1; !scores.asked.includes(false); misses++) {
      expect(misses).toBeLessThan(20);
      plan.recordFinalScores(missed, 300);
      plan.recordMiss();
      await plan.evaluate(300, scores.score);
      if (scores.asked.length === 2) scores.asked.length = 0;
    }
    expect([scores.asked, plan.confirmedAtSamples]).toEqual([[false], null]);
    // The final vote still counts.
    expect(plan.recordFinalScores(await scoring(0, TARGET).score('final'), 400)).toBe(true);
    expect(plan.confirmedAtSamples).toBe(400);
  });

  test('confirms for one interval, or two once a peer has stopped because of it', async () => {
    const plan = planOf();
    await plan.evaluate(300, scoring(1, 1).score);
    expect([plan.converged(members, 1300), plan.converged(members, 1301)]).toEqual([true, false]);
    confirm('a', 400);
    expect([plan.converged(members, 1300), plan.converged(members, 1301)]).toEqual([true, false]);
    confirm('a', 400, 'finishing');
    expect([plan.converged(members, 2300), plan.converged(members, 2301)]).toEqual([true, false]);
  });

  test('is rescheduled immediately if the swarm count jumps far ahead', async () => {
    const plan = planOf();
    await plan.evaluate(2 ** 48, scoring(0, 0).score);
    expect([plan.isDue(2 ** 48, members), plan.isDue(2 ** 48 + 1000, members)]).toEqual([false, true]);
  });
});

describe('the swarm has converged', () => {
  test.each([
    // Columns: other peers, how many of them confirmed, whether this peer confirmed, converged.
    [0, 0, true, true],
    [0, 0, false, false],
    [1, 0, true, false],
    [1, 1, false, false],
    [1, 1, true, true],
    [2, 1, true, true],
    [2, 2, false, true],
    [3, 1, true, false],
    [3, 2, true, true],
    [3, 3, false, true],
    [4, 2, true, true],
    [4, 2, false, false],
  ])('with %i others, %i of them confirmed, this peer %s: %s', async (others, confirmed, own, converged) => {
    const plan = planOf();
    if (own) await plan.evaluate(300, scoring(1, 1).score);
    for (let peer = 0; peer < others; peer++) confirm(`p${peer}`, peer < confirmed ? 250 : null);
    expect(plan.converged(members, 300)).toBe(converged);
  });

  test('counting the confirmations of peers that have left gracefully', async () => {
    const plan = planOf();
    for (const name of ['a', 'b', 'c']) confirm(name, name === 'c' ? null : 300);
    expect(plan.converged(members, 300)).toBe(false);
    for (const name of ['a', 'b']) confirm(name, 300, 'left');
    expect(plan.converged(members, 300)).toBe(false);
    confirm('c', 300);
    expect(plan.converged(members, 300)).toBe(true);
    // A peer that left without confirming does not count against the target.
    confirm('d', null);
    confirm('d', null, 'left');
    expect(plan.converged(members, 300)).toBe(true);
  });

  test('ignoring silent peers', async () => {
    const plan = planOf();
    await plan.evaluate(300, scoring(1, 1).score);
    confirm('a', null);
    expect(plan.converged(members, 300)).toBe(false);
    members.disconnected('a');
    expect(plan.converged(members, 300)).toBe(true);
    confirm('b', 300);
    members.disconnected('b');
    confirm('a', null);
    expect(plan.converged(members, 300)).toBe(false);
  });
});

describe('the vote on the final model', () => {
  const SUM = { updates: 7, digest: 'a'.repeat(32) };
  const ELSEWHERE = { updates: 6, digest: 'b'.repeat(32) };

  /** A peer that has voted on the same updates as this one. */
  function judged(name: string, holds: boolean, applied = SUM): void {
    members.admit(name);
    members.onStatus(name, statusOf(name, { state: 'left', applied, confirmedAtSamples: holds ? 300 : null }));
  }

  async function planThat(holds: boolean): Promise<EvaluationPlan> {
    const plan = planOf();
    await plan.evaluate(200, scoring(1, 1).score);
    expect(plan.recordFinalScores(await scoring(0, holds ? TARGET : TARGET - 0.001).score('final'), 300)).toBe(holds);
    return plan;
  }

  test('withdraws a confirmation, and checks the file size', async () => {
    expect((await planThat(true)).confirmedAtSamples).toBe(300);
    expect((await planThat(false)).confirmedAtSamples).toBeNull();
    const small = planFor(testManifest({ target: { value: TARGET, replicaBytes: 10_000 } }));
    expect(small.recordFinalScores(await scoring(0, 1, 10_001).score('final'), 300)).toBe(false);
    expect(small.recordFinalScores(await scoring(0, 1, 10_000).score('final'), 300)).toBe(true);
  });

  test.each([
    // Columns: this peer's vote, the other votes, outstanding votes, result.
    [true, [], 0, true],
    [false, [], 0, false],
    [true, [], 1, null],
    [false, [], 1, false],
    [true, [true], 0, true],
    [true, [false], 0, false],
    [true, [true], 1, true],
    [true, [false], 1, null],
    [false, [true], 1, null],
    [false, [true, true], 0, true],
    [false, [false], 1, false],
    [true, [true, false], 1, null],
    [true, [true, true], 2, true],
  ])('follows the majority: this peer %s, others %j, %i outstanding: %s', async (own, others, open, verdict) => {
    const plan = await planThat(own);
    for (const [k, holds] of others.entries()) judged(`judge-${k}`, holds);
    // Earlier confirmations do not matter.
    for (let k = 0; k < open; k++) confirm(`open-${k}`, 200, 'finishing');
    expect(plan.verdict(members, SUM.digest, 300)).toBe(verdict);
  });

  test('ignores peers that died or left with a different model', async () => {
    const plan = await planThat(true);
    judged('early', false, ELSEWHERE);
    confirm('gone', null, 'finishing');
    expect(plan.verdict(members, SUM.digest, 300)).toBeNull();
    members.disconnected('gone');
    expect(plan.verdict(members, SUM.digest, 300)).toBe(true);
  });

  test('gives a frozen peer no vote', async () => {
    const clock = new VirtualClock();
    members = new Members(clock, () => {});
    const plan = await planThat(true);
    confirm('frozen', null, 'training');
    expect(plan.verdict(members, SUM.digest, 300)).toBe(false);
    vi.spyOn(clock, 'nowMs').mockReturnValue(clock.nowMs() + 20_000);
    expect(plan.verdict(members, SUM.digest, 300)).toBe(true);
  });

  test('waits for peers that are about to stop, but not for others that are training', async () => {
    const plan = await planThat(true);
    confirm('a', 200);
    expect(plan.verdict(members, SUM.digest, 300)).toBeNull();
    confirm('a', null);
    expect(plan.verdict(members, SUM.digest, 300)).toBe(false);
  });

  test('counts a peer that resumed training as a vote against', async () => {
    const plan = await planThat(true);
    confirm('a', 200, 'finishing');
    expect(plan.verdict(members, SUM.digest, 300)).toBeNull();
    const origin = 'a/0000000000000002';
    members.onStatus('a', statusOf('a', { origin, state: 'ready', applied: SUM, confirmedAtSamples: null }));
    expect(plan.verdict(members, SUM.digest, 300)).toBe(false);
  });
});

describe('a target loss', () => {
  const target = { metric: 'loss', value: 1.88 } as const;
  const evaluation = { everySamples: 1000, samples: 400 };
  const score = (subset: number, whole: number) => async (scope: EvaluationScope) => ({
    ...(await scoring(0, 0).score(scope)),
    loss: scope === 'subset' ? subset : whole,
  });

  test.each([
    // 1.88 / 20 is a standard deviation.
    [2.1, 1.8, 1, null],
    [2.06, 1.89, 2, null],
    [2.06, 1.88, 2, 300],
  ])('with %d on the subset and %d on the whole test set', async (subset, whole, evaluations, confirmed) => {
    const plan = planFor(testManifest({ evaluation, target }));
    expect(await plan.evaluate(300, score(subset, whole))).toHaveLength(evaluations);
    expect(plan.confirmedAtSamples).toBe(confirmed);
  });
});

test('peers train past the target by the margin, but the saved model only has to meet the target', async () => {
  const compression = { enabled: true, goal: ['10 kB', '2 points'] };
  const plan = planFor(testManifest({ compression, target: { value: TARGET } }));
  await plan.evaluate(1000, scoring(0.91, 0.91).score);
  expect(plan.confirmedAtSamples).toBeNull();
  await plan.evaluate(2000, scoring(0.93, 0.93).score);
  expect(plan.confirmedAtSamples).toBe(2000);
  expect(plan.recordFinalScores(await scoring(0.91, 0.91).score('final'), 2000)).toBe(true);
});

test('compressed replicas wait for a peer that has never confirmed, but not for a slow one', async () => {
  const evaluation = { everySamples: 1000, samples: STAND_IN };
  const plan = planFor(testManifest({ evaluation, compression: { enabled: true }, target: { value: TARGET } }));
  await plan.evaluate(5000, scoring(1, 1).score);
  confirm('a', 5000);
  confirm('b', null);
  expect(plan.converged(members, 5000)).toBe(false);
  confirm('b', 2000);
  expect(plan.converged(members, 5000)).toBe(true);
});
