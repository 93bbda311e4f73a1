import { expect, test } from 'vitest';
import { estimateLoop } from '../../../runner/sidecar/estimate-loop.ts';

const speedUpOf = (mbits: number, peers = 4) =>
  estimateLoop({ parameters: 124e6, stepMs: 300, uplinkBytesPerSecond: (mbits * 1e6) / 8, peers }).speedUp;

test('a faster link never has a lower speed-up', () => {
  const ranges = [7, 10, 20, 30, 60, 100, 1_000].map((mbits) => speedUpOf(mbits)!);
  for (const end of ['lowest', 'highest'] as const) {
    const values = ranges.map((range) => range[end]);
    expect(values).toEqual(values.toSorted((a, b) => a - b));
    expect(values.at(-1)).toBeGreaterThan(values[0]!);
  }
});

test('two peers are promised less than twice the speed, and sixteen no more than four peers', () => {
  expect(speedUpOf(1_000, 2)!.highest).toBeLessThan(2);
  expect(speedUpOf(1_000, 16)).toEqual(speedUpOf(1_000));
});

test('there is no figure below the measured range', () => {
  expect(speedUpOf(5)).toBeNull();
});
