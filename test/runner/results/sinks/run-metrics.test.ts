import { expect, test } from 'vitest';
import { RunMetrics } from '../../../../runner/events/run-metrics.ts';
import { MAX_POINTS, Series } from '../../../../runner/events/series.ts';

test('a series keeps evenly spaced points, the first among them, in bounded memory', () => {
  const series = new Series<number>();
  for (let point = 0; point < 10 * MAX_POINTS; point++) {
    series.add(point);
    expect(series.points.length).toBeLessThanOrEqual(MAX_POINTS);
  }
  const stride = series.points[1]!;
  expect(series.points).toEqual(series.points.map((_, index) => index * stride));
  expect(series.points.at(-1)!).toBeGreaterThan(10 * MAX_POINTS - 2 * stride);
});

test('a peer that resumes after losing the target no longer counts as finishing', () => {
  const metrics = new RunMetrics({ peers: 1 });
  metrics.add(0, { atMs: 10, peer: 'a', type: 'finishing', reason: 'target' });
  expect(metrics.peers[0]!.trainingToMs).toBe(10);
  metrics.add(0, { atMs: 20, peer: 'a', type: 'warning', code: 'TARGET_LOST', message: '' });
  expect(metrics.peers[0]!.trainingToMs).toBeNull();
});
