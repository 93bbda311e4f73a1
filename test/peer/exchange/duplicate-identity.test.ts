import { expect, test } from 'vitest';
import { DuplicateDetector } from '../../../peer/exchange/duplicate-identity.ts';

test('updates that keep arriving after startup reveal a duplicate', () => {
  const watch = new DuplicateDetector(100_000);
  const heard = [103_000, 104_000, 105_000].map((publishedMs) => watch.record(publishedMs, publishedMs + 500));
  expect(heard).toEqual([false, false, true]);
});

test('leftover updates of a dead process do not count, however late or in a burst', () => {
  const late = new DuplicateDetector(100_000);
  for (let nowMs = 101_000; nowMs < 200_000; nowMs += 2_000) expect(late.record(99_999, nowMs)).toBe(false);
  // If the local clock is behind, a dead process appears to have published after startup.
  const behind = new DuplicateDetector(100_000);
  for (let publishedMs = 110_000; publishedMs < 150_000; publishedMs += 1_000) {
    expect(behind.record(publishedMs, 105_000)).toBe(false);
  }
});
