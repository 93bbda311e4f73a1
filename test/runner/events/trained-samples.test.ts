import { expect, test } from 'vitest';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { TrainedSamples } from '../../../runner/events/trained-samples.ts';

/** Each process starts at its first count, and reports the others. */
function totalOf(...processes: (readonly number[])[]): number {
  const trained = new TrainedSamples();
  for (const [samples, ...reported] of processes) {
    const progress = reported.map((samples) => ({ type: 'progress', progress: { samples } }));
    for (const event of [{ type: 'listening' }, { type: 'started', samples }, ...progress])
      trained.add({ atMs: 0, ...event } as PeerEvent);
  }
  return trained.total;
}

test('samples count even if their process crashed before it reported them', () => {
  expect(totalOf([0], [96], [704, 1312, 1632])).toBe(1632);
});

test('repeated samples count twice, and those of a run that is not in the log do not count', () => {
  expect(totalOf([0, 500], [200, 600])).toBe(900);
  expect(totalOf([1000, 1500])).toBe(500);
});

test('an own loop that restarts without a checkpoint has not taken the steps that it skips', () => {
  const trained = new TrainedSamples();
  for (const samples of [0, 50]) {
    const progress = { type: 'progress', progress: { samples: samples + 10 } };
    for (const event of [{ type: 'listening', run: {} }, { type: 'started', samples }, progress])
      trained.add({ atMs: 0, ...event } as PeerEvent);
  }
  expect(trained.total).toBe(20);
});
