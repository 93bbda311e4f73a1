import { expect, test } from 'vitest';
import { FadingQuotient, RoundMeter, type RoundsSeen } from '../../../peer/controller/round-meter.ts';
import type { RoundOutput } from '../../../peer/replica/replica-host.ts';

const round: RoundOutput = {
  frame: { sequence: 1, bytes: new Uint8Array(200) },
  samples: 16,
  localSteps: 4,
  residualShare: 0.9,
  residualMs: 500,
  loss: 1,
  lookahead: '',
  computeMs: 400,
  codecMs: 10,
  drifts: [],
};

/**
 * Rounds of a second each, in which this peer publishes 200 bytes and takes in 1,800 of others' updates. It sends 1,500
 * bytes, 100 of which are no updates, and receives 2,000.
 */
function seenAfter(rounds: number, gossips: boolean): RoundsSeen {
  const sentByKind = { updates: 0, credit: 0, replica: 0, status: 0, hello: 0, upkeep: 0, transport: 0 };
  let traffic = { bytesSent: 0, bytesReceived: 0, sentByKind };
  const inbox = { acceptedBytes: 5_000 };
  const meter = new RoundMeter({ network: { traffic: () => traffic }, inbox }, gossips);
  let seen: RoundsSeen | null = null;
  for (let n = 1; n <= rounds; n++) {
    meter.ended(round, 250);
    traffic = { bytesSent: 1_500 * n, bytesReceived: 2_000 * n, sentByKind: { ...sentByKind, updates: 1_400 * n } };
    inbox.acceptedBytes += 2_000;
    seen = meter.take(1_000, 0);
  }
  return seen!;
}

test('what leaves is told by what was sent', () => {
  const seen = seenAfter(1, false);
  expect(seen).toMatchObject({ stepMs: 100, restMs: 600, sentBytesPerSecond: 1_500, length: 0.8, copies: 7 });
  expect(seen.otherBytesPerSecond).toBeCloseTo(100, 9);
});

test('in a gossip by what came in, once peers have met', () => {
  expect(seenAfter(1, true).otherBytesPerSecond).toBe(0);
  const seen = seenAfter(4, true);
  expect(seen).toMatchObject({ sentBytesPerSecond: 1_500, copies: null });
  expect(seen.otherBytesPerSecond).toBeCloseTo(200, 9);
});

test('what comes late on one side does not change the quotient in the long run', () => {
  const quotient = new FadingQuotient(1e9);
  expect(quotient.value).toBeNull();
  for (const [sent, taken] of [
    [0, 100],
    [300, 100],
    [150, 100],
  ] as const) {
    quotient.add(sent, taken, 1);
  }
  expect(quotient.value).toBeCloseTo(1.5, 6);
});

test('what was added longer ago than its memory counts for little', () => {
  const quotient = new FadingQuotient(3_000);
  quotient.add(10, 1, 1_000);
  quotient.add(2, 1, 30_000);
  expect(quotient.value).toBeCloseTo(2, 3);
});
