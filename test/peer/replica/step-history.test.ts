import { expect, test } from 'vitest';
import { contributionOf } from '../../../peer/replica/contribution.ts';
import { lookaheadOf } from '../../../peer/replica/lookahead.ts';
import { Replica } from '../../../peer/replica/replica.ts';
import { StepHistory } from '../../../peer/replica/step-history.ts';
import { originKey } from '../../../src/sum/origin.ts';
import { seededRandom } from '../../../src/support/random.ts';

const SIZE = 2000;
const UNIT = 2 ** -16;
const MEMBERS = 4;
const RATE = 4;
const random = seededRandom('step history');
const noise = () => Float32Array.from({ length: SIZE }, () => random.normal());
const mix = (a: Float32Array, ofA: number, b: Float32Array, ofB: number) => a.map((x, i) => ofA * x + ofB * b[i]!);
const denseDelta = (step: Float32Array) => ({
  positions: null,
  offset: 0,
  values: Int32Array.from(step, (x) => Math.round(x / UNIT)),
});

/** A peer whose steps have this momentum. `total` is their sum. */
function peerWith(momentum: number) {
  const replica = new Replica(new Int32Array(SIZE), {
    unit: UNIT,
    origin: originKey({ peer: 'a', incarnation: 1n }),
    hashSeed: 1,
  });
  const history = new StepHistory(replica);
  const total = new Float32Array(SIZE);
  let latest = noise();
  const step = (members = MEMBERS) => {
    latest = mix(latest, momentum, noise(), Math.sqrt(1 - momentum ** 2));
    for (const vector of [total, replica.residual]) vector.set(mix(vector, 1, latest, 1));
    history.beginStep(members, RATE);
    const half = SIZE / 2;
    for (const at of [0, half]) history.record(new Float32Array(half), latest.subarray(at, at + half), at, 1);
    return latest;
  };
  return { replica, history, total, step };
}

function expectClose(actual: Float32Array, expected: Float32Array): void {
  expect(Math.max(...mix(actual, 1, expected, -1).map(Math.abs))).toBeLessThan(1e-3);
}

test('steps with momentum are extrapolated, and retracting leaves exactly the steps that were taken', () => {
  const { replica, history, total, step } = peerWith(0.9);
  for (let i = 0; i < 60; i++) step();
  // The sum of 0.9 to the powers 1 to 4.
  expect(history.extrapolation).toBeCloseTo(3.1, 1);
  expectClose(replica.residual, mix(total, 1, history.latest, history.extrapolation));
  history.retract();
  expectClose(replica.residual, total);
  step();
  history.retract();
  expectClose(replica.residual, total);
});

test('steps without momentum are not extrapolated', () => {
  const { history, step } = peerWith(0);
  for (let i = 0; i < 30; i++) step();
  expect(history.extrapolation).toBeLessThan(0.05);
});

test('a peer that trains alone does not extrapolate', () => {
  const { replica, total, step } = peerWith(0.9);
  for (let i = 0; i < 10; i++) step(1);
  expect(replica.residual).toEqual(total);
});

test.each([1, 0.5, 0, -1 / 3])('the agreement is %f if each other peer repeats that much of the step', (share) => {
  const { history, step } = peerWith(0.9);
  step();
  step();
  expect(history.agreement).toBeNull();
  for (let i = 0; i < 30; i++) {
    const own = step();
    for (let other = 1; other < MEMBERS; other++) history.received(denseDelta(mix(own, share, noise(), 0.5)));
  }
  expect(history.agreement).toBeCloseTo(share, 1);
});

test('a step that diverged leaves no trace once it is forgotten', () => {
  const { replica, history, step } = peerWith(0.9);
  for (let i = 0; i < 5; i++) history.received(denseDelta(step()));
  history.beginStep(MEMBERS, RATE);
  history.record(new Float32Array(1), Float32Array.of(Number.NaN), 0, 1);
  replica.discardResidual();
  history.forget();
  for (let i = 0; i < 3; i++) step();
  expect([history.agreement, history.extrapolation, ...replica.residual].every(Number.isFinite)).toBe(true);
});

test('normalized steps are averaged while the peers agree, and divided by the root of their number in noise', () => {
  const normalizedContribution = (members: number, agreement: number | null) =>
    contributionOf({ rule: 'mean', scaling: 'adaptive', members, localSteps: 1, waits: false, history: { agreement } });
  expect([null, 1, 0, -0.3].map((agreement) => normalizedContribution(4, agreement))).toEqual([0.25, 0.25, 0.5, 0.5]);
  expect(normalizedContribution(1, 0.5)).toBe(1);
});

test('extrapolation shortens the lookahead, and a step that the others cancel is left out of it', () => {
  const conditions = { members: 4, localSteps: 1, delayRounds: 1, contribution: 0.25, labelSkew: 0 };
  const plain = lookaheadOf('in-flight', conditions, null);
  expect(Math.min(plain.residual, plain.inFlight)).toBeGreaterThan(2);
  const extrapolated = (agreement: number) => lookaheadOf('in-flight', conditions, { extrapolation: 3, agreement });
  expect(extrapolated(0.2)).toEqual({ residual: 2, inFlight: 2, step: 0, recent: 0 });
  expect(extrapolated(-1 / 3).step).toBe(-2);
});
