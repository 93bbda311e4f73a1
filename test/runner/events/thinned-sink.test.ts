import { expect, test } from 'vitest';
import type { RunEvent } from '../../../runner/events/event-sink.ts';
import { ThinnedSink } from '../../../runner/events/thinned-sink.ts';

const WEEK_SECONDS = 7 * 24 * 3600;

function thinned(events: Iterable<object>): RunEvent[] {
  const written: RunEvent[] = [];
  const sink = new ThinnedSink({ event: (event) => written.push(event), end() {} });
  for (const event of events) sink.event({ peer: 'one', ...event } as RunEvent);
  void sink.end();
  return written;
}

/** As large as the progress event of a peer in a swarm of eight. */
const progress = { padding: 'x'.repeat(2_000) };

function* training(seconds: number): Iterable<object> {
  for (let second = 1; second <= seconds; second++) {
    yield { type: 'progress', atMs: 1000 * second, progress };
    if (second % 3600 === 0) yield { type: 'logged', atMs: 1000 * second, values: { accuracy: second } };
  }
}

test('a short run keeps every event', () => {
  expect(thinned(training(400))).toHaveLength(400);
});

test('a peer writes less than 25 MB in a week, with its rare values and its last event', () => {
  const written = thinned(training(WEEK_SECONDS));
  expect(JSON.stringify(written).length).toBeLessThan(25e6);
  expect(written.filter(({ type }) => type === 'logged')).toHaveLength(7 * 24);
  const times = written.filter(({ type }) => type === 'progress').map(({ atMs }) => atMs);
  expect(times.at(-1)).toBe(1000 * WEEK_SECONDS);
  expect(Math.max(...times.slice(1).map((atMs, k) => atMs - times[k]!))).toBe(300_000);
});

test('the latest progress precedes a change of state', () => {
  const written = thinned([...training(10_001), { type: 'finishing', atMs: 10_001_500 }]);
  expect(written.slice(-2).map(({ atMs }) => atMs)).toEqual([10_001_000, 10_001_500]);
});
