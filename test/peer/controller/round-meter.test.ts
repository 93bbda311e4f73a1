import { expect, test } from 'vitest';
import { DecayingRatio, RoundMeter, type RoundStatistics } from '../../../peer/controller/round-meter.ts';
import type { RoundOutput } from '../../../peer/replica/hosts/replica-host.ts';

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
 * Simulates one-second rounds. In each, this peer publishes 200 bytes and accepts 1,800 bytes of updates. It sends
 * 1,500 bytes, of which 100 are not updates, and receives 2,000.
 */
function seenAfter(rounds: number, gossips: boolean): RoundStatistics {
  const sentByKind = { updates: 0, credit: 0, replica: 0, status: 0, hello: 0, upkeep: 0, transport: 0 };
  let traffic = { bytesSent: 0, bytesReceived: 0, sentByKind };
  const inbox = { acceptedBytes: 5_000 };
  const meter = new RoundMeter({ network: { traffic: () => traffic }, inbox }, gossips);
  let seen: RoundStatistics | null = null;
  for (let n = 1; n <= rounds; n++) {
    meter.ended(round, 250);
    traffic = { bytesSent: 1_500 * n, bytesReceived: 2_000 * n, sentByKind: { ...sentByKind, updates: 1_400 * n } };
    inbox.acceptedBytes += 2_000;
    seen = meter.take(1_000, 0);
  }
  return seen!;
}

test('egress is measured from the bytes sent', () => {
  const seen = seenAfter(1, false);
  expect(seen).toMatchObject({ stepMs: 100, restMs: 600, sentBytesPerSecond: 1_500, length: 0.8, copies: 7 });
  expect(seen.otherBytesPerSecond).toBeCloseTo(100, 9);
});

test('with gossip, egress is estimated from the bytes received, after the initial measurements', () => {
  expect(seenAfter(1, true).otherBytesPerSecond).toBe(0);
  const seen = seenAfter(4, true);
  expect(seen).toMatchObject({ sentBytesPerSecond: 1_500, copies: null });
  expect(seen.otherBytesPerSecond).toBeCloseTo(200, 9);
});

test('a delay in one term does not change the ratio in the long run', () => {
  const quotient = new DecayingRatio(1e9);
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

test('values older than the time constant have little weight', () => {
  const quotient = new DecayingRatio(3_000);
  quotient.add(10, 1, 1_000);
  quotient.add(2, 1, 30_000);
  expect(quotient.value).toBeCloseTo(2, 3);
});
