import { expect, test } from 'vitest';
import type { PeerEvent } from '../../../../peer/events/events.ts';
import { EventSample } from '../../../../runner/results/logs/event-sample.ts';

test('of a log of 2 GB, an even sample is kept, with the ends and the crossings of the target', () => {
  const [count, bytes, crossing] = [200_000, 10_000, 123_457];
  const sample = new EventSample((event) => event.atMs === crossing);
  const file = sample.openFile();
  for (let atMs = 0; atMs < count; atMs++)
    file.add({ event: { type: 'progress', peer: 'one', atMs } as PeerEvent, index: null }, bytes);
  const times = file.events().map(({ event }) => event.atMs);
  expect(sample.isThinned).toBe(true);
  expect(times.length * bytes).toBeLessThan(40e6);
  expect(times).toEqual(expect.arrayContaining([0, crossing, crossing + 1, count - 1]));
  expect(Math.max(...times.slice(1).map((atMs, k) => atMs - times[k]!))).toBeLessThan(count / 1000);
});
