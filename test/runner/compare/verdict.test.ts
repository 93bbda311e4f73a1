import { describe, expect, test } from 'vitest';
import type { Comparison, MeasuredSystem } from '../../../runner/compare/comparison.ts';
import { findingsOf } from '../../../runner/compare/findings.ts';
import { comparisonOf, planOf, runOf, systemOf } from './comparisons.ts';

type Seeds = Parameters<typeof systemOf> extends [string, ...infer Rest] ? Rest : never;

const COMMAND = ['python', 'train.py', '--epochs', '8'];
const judge = (systems: MeasuredSystem[], rest: Partial<Comparison> = {}, args = ['compare', '--', ...COMMAND]) =>
  findingsOf(comparisonOf(systems, { command: COMMAND, ...rest }), args);
const pair = (alone: Seeds, swarm: Seeds) => [systemOf('one machine', ...alone), systemOf('4 peers', ...swarm)];

test.each([
  [[40], [10], 'pays', /4\.0 times as fast as one machine/],
  [[null], [20], 'pays', /more than 2\.5 times/],
  [[40, 40, 40, 40, 40], [10, 11, null, 12, 10], 'pays', /3\.\d times/],
  [[20], [30], 'does-not-pay', /20.0 s with one machine, and 30.0 s with 4 peers/],
  [[20], [null], 'does-not-pay', /no swarm reaches the target/],
  [[20, 20, 20], [48, null, 49], 'does-not-pay', /1 of 3 seeds miss the target with 4 peers/],
  [[null], [49], 'cannot-tell', /one machine ends before the target.*--epochs '\{length\}'$/],
  [[null], [null], 'cannot-tell', /no system reaches loss <= 2/],
  [[20, 20, 20], [1, null, null], 'cannot-tell', /4 peers ends before the target/],
  [[20, 30, 22], [25, 15, 18], 'cannot-tell', /spread of seeds.* is 0\.\d+ to \d\.\d+\. To settle it/],
  [[0], [0], 'cannot-tell', /harder target/],
])('one machine with %j and a swarm with %j seconds: %s', (alone, swarm, outcome, verdict) => {
  expect(judge(pair(alone, swarm))).toMatchObject({ outcome, verdict: expect.stringMatching(verdict) });
});

test.each([
  [[10, 11, 9, 10.4, 9.6], [20, 22, 18, 21, 19], 'fastest', /^one won: .* 2\.0 times as fast as other/],
  [[10, 11], [null, null], 'fastest', /^Only one reaches the target/],
  [[10, 10, 10], [10.2, 10.2, 10.2], 'tie', /about as long with other/],
  [[10, 20, 10, 20, 11], [20, 10, 21, 10, 11], 'cannot-tell', /spread of seeds/],
])('strategies with %j and %j seconds: %s', (one, other, outcome, verdict) => {
  expect(judge([systemOf('other', ...other), systemOf('one', ...one)])).toMatchObject({
    outcome,
    verdict: expect.stringMatching(verdict),
  });
});

test('a swarm without a gain is named beside one that pays', () => {
  const { verdict } = judge([...pair([40], [10]), systemOf('2 peers', 39)]);
  expect(verdict).toMatch(/^The swarm pays: .* with 4 peers.* no clear gain with 2 peers/);
});

test.each([
  ['gaps between scores', false, 'SCORES_SPARSE'],
  ['noise', true, 'SCORES_NOISY'],
])('there is no verdict if %s can explain the result', (_, isNoisy, reason) => {
  const findings = judge(pair([runOf(40, { earliest: 15, isNoisy })], [runOf(20, { earliest: 10, isNoisy })]));
  expect(findings).toMatchObject({ outcome: 'cannot-tell', reasons: [reason] });
  expect(findings.verdict).toContain('the speed-up of 4 peers over one machine is 0.75 to 4.00');
  expect(findings.rows[1]!.speedUpRange).toEqual({ low: expect.closeTo(0.75), high: expect.closeTo(4) });
});

describe('schedules', () => {
  const rates = (rateAt: (step: number) => number, steps = 50) => ({
    steps,
    learningRates: Array.from({ length: steps }, (_, x) => ({ x, y: rateAt(x) })),
  });
  const cosine = (steps: number) => rates((step) => 1 + Math.cos((Math.PI * step) / steps), steps);

  test('that differ give no verdict, and the command with a placeholder', () => {
    expect(judge(pair([runOf(40, {}, cosine(50))], [runOf(10, {}, cosine(12))]))).toMatchObject({
      reasons: ['SCHEDULES_DIFFER'],
      command: "murmur compare -- python train.py --epochs '{length}'",
    });
  });

  test('may differ if the rates are unknown and the steps differ', () => {
    expect(judge(pair([40], [runOf(10, {}, { steps: 12 })])).reasons).toEqual(['SCHEDULES_DIFFER']);
  });

  test('are equal at a constant rate, whatever its size and the steps', () => {
    const swarm = runOf(
      10,
      {},
      rates(() => 4, 12),
    );
    expect(
      judge(
        pair(
          [
            runOf(
              40,
              {},
              rates(() => 1),
            ),
          ],
          [swarm],
        ),
      ),
    ).toMatchObject({ outcome: 'pays', warnings: [] });
  });

  test('give no verdict if one machine only waits for its rate to drop', () => {
    const stepped = rates((step) => (step < 40 ? 1 : 0.1));
    expect(judge(pair([runOf(41, {}, stepped)], [runOf(5, {}, stepped)])).reasons).toEqual(['SCHEDULES_DIFFER']);
  });

  test('that decay smoothly give a verdict, with a warning on its size', () => {
    expect(judge(pair([runOf(32, {}, cosine(50))], [runOf(10, {}, cosine(50))]))).toMatchObject({
      outcome: 'pays',
      warnings: [expect.stringContaining('may be smaller if the script takes {length}')],
    });
  });

  test("of a scenario's command need its placeholder", () => {
    const { verdict } = judge(pair([40], [runOf(10, {}, { steps: 12 })]), {}, ['compare', 'scenario.ts']);
    expect(verdict).toMatch(/put \{length\} where the scenario's command .* run: murmur compare scenario.ts$/);
  });
});

describe('with lengths', () => {
  const complete = (secondsPerLength: number, scores: number[]) =>
    scores.map((finalScore, index) => {
      const length = 2 ** index;
      // An early score that meets the target must not count.
      return runOf(1, { finalScore }, { length, total: { seconds: secondsPerLength * length, bytes: 0, samples: 0 } });
    });

  test('a time is that of the shortest complete run that meets the target', () => {
    const { outcome, rows } = judge(pair([complete(45, [3, 2.1, 1.9])], [complete(25, [2.4, 1.9])]), {
      plan: planOf({ lengths: [1, 2, 4] }),
    });
    expect(outcome).toBe('pays');
    expect(rows).toMatchObject([
      { seconds: { mean: 180 }, lengths: [4] },
      { seconds: { mean: 50 }, lengths: [2], speedUp: { factor: 3.6 } },
    ]);
  });

  test('there is no verdict if a length in between could change it', () => {
    const systems = pair([complete(20, [3, 2.01, 1.5])], [complete(25, [2.4, 1.9])]);
    const args = ['compare', 'a.ts', '--lengths', '1,2,4'];
    expect(judge(systems, { plan: planOf({ lengths: [1, 2, 4] }) }, args)).toMatchObject({
      reasons: ['LENGTHS_SPARSE'],
      command: 'murmur compare a.ts',
    });
  });

  test('a script is told if its whole lengths are too coarse for the search', () => {
    const systems = pair([complete(20, [2.01, 1.5])], [complete(15, [2.4, 1.9])]);
    const { verdict } = judge(systems, { plan: planOf({ lengths: 'searched' }) });
    expect(verdict).toContain("count the script's length in steps");
  });
});

describe('with a compressed replica', () => {
  const small = (seconds: number | null) => runOf(seconds, { replica: '4 bits' });
  const mixed = (seconds: number | null) => ({
    ...small(seconds),
    replicas: [small(seconds), runOf(5)].flatMap(({ replicas }) => replicas),
  });

  test('each kind has its own row, and only like ones are compared', () => {
    const { outcome, rows } = judge(pair([small(30)], [mixed(35)]));
    expect(outcome).toBe('does-not-pay');
    expect(rows.map(({ name, speedUp }) => [name, speedUp?.factor])).toEqual([
      ['one machine (4 bits)', 1],
      ['4 peers (4 bits)', 30 / 35],
      ['4 peers (dense)', undefined],
    ]);
  });

  test('each kind is judged against its own machine, and one that no system reaches is named', () => {
    const kinds = (...times: (number | null)[]) => ({
      ...runOf(1),
      replicas: [null, '4 bits', '1 bit'].flatMap(
        (replica, index) => runOf(times[index] ?? null, { replica }).replicas,
      ),
    });
    const { outcome, verdict, rows } = judge(pair([kinds(40, 30, null)], [kinds(10, 45, null)]));
    expect([outcome, ...rows.slice(3).map((row) => row.outcome)]).toEqual([
      'pays',
      'pays',
      'does-not-pay',
      'cannot-tell',
    ]);
    expect(verdict).toMatch(
      /4\.0 times as fast as one machine \(dense\).*no clear gain with 4 peers \(4 bits\).*replica: 1 bit/,
    );
  });

  test('a dense peer that alone reaches the target gives no verdict', () => {
    expect(judge(pair([small(null)], [mixed(null)])).reasons).toEqual(['REPLICAS_DIFFER']);
  });
});

test('a doubt that can only flatter a swarm leaves a negative verdict', () => {
  const doubts = [{ code: 'SCORES_NOT_POOLED', reason: '', flags: {}, system: '4 peers', onlyFlatters: true }];
  expect([10, 45].map((seconds) => judge(pair([40], [seconds]), { doubts }).outcome)).toEqual([
    'cannot-tell',
    'does-not-pay',
  ]);
});
