import { expect, test } from 'vitest';
import { settledSeconds } from '../../../benchmarks/studies/controller-cell.ts';
import type { PeerEvent } from '../../../peer/events/events.ts';

const tuned = (atSeconds: number, density: number) =>
  ({ type: 'tuned', peer: 'p', atMs: 1000 * atSeconds, localSteps: 4, partitions: 4, density }) as PeerEvent;
/** A setting that keeps rising by a tenth per second and dropping back. */
const probing = (fromSeconds: number, density: number) =>
  Array.from({ length: 60 - fromSeconds }, (_, second) => tuned(fromSeconds + second, density * 1.1 ** (second % 8)));

test('a setting has settled once it is near its long-term value, ignoring probes', () => {
  expect(settledSeconds([...probing(1, 0.01)], 20)).toBe(0);
  const followed = settledSeconds([tuned(1, 0.04), tuned(23, 0.002), ...probing(26, 0.01)], 20);
  expect(followed).toBeGreaterThan(3);
  expect(followed).toBeLessThan(12);
  expect(settledSeconds([tuned(1, 0.04), ...probing(45, 0.01)], 20)).toBeGreaterThan(20);
});
