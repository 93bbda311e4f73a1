import { expect, test } from 'vitest';
import { ProgressLine } from '../../../runner/local/progress-line.ts';
import { countProgress, onProgress, RelayedProgress } from '../../../src/support/progress.ts';
import { withoutProgress } from '../../end-to-end/built-murmur.ts';

const ERASE = '\r\u001b[2K';

function screen(output = {}) {
  const written: string[] = [];
  let nowMs = 0;
  const line = new ProgressLine({ ...output, write: (text) => written.push(text) }, { nowMs: () => nowMs });
  const listening = onProgress((progress) => line.update(progress));
  const wait = (ms: number) => {
    nowMs += ms;
  };
  /** Counts one row per second. */
  const work = (activity: string, seconds: number) => {
    using progress = countProgress(activity, 'row', seconds);
    for (let second = 0; second < seconds; second++) {
      wait(1000);
      progress.advance();
    }
  };
  return { line, written, wait, work, [Symbol.dispose]: () => listening[Symbol.dispose]() };
}

test('short work prints nothing, however long the command has run', () => {
  using log = screen();
  log.work('reading', 1);
  log.wait(60_000);
  log.work('saving', 1);
  expect(log.written).toEqual([]);
});

test('a log gets a line after two seconds, and then every five', () => {
  using log = screen();
  log.work('reading', 10);
  expect(log.written).toEqual([
    'murmur: reading: 2 of 10 rows [2.00 s, about 8.00 s left]\n',
    'murmur: reading: 7 of 10 rows [7.00 s, about 3.00 s left]\n',
  ]);
});

test('a log of an hour has about a line per minute, which the tests of commands recognize', () => {
  using log = screen();
  log.work('reading', 3600);
  expect(log.written.length).toBeLessThan(80);
  expect(withoutProgress(log.written.join(''))).toBe('');
});

test('short pieces of work in a row count as one', () => {
  using log = screen();
  for (const activity of ['reading', 'sorting', 'saving']) log.work(activity, 1);
  expect(log.written).toEqual(['murmur: sorting: 1 of 1 row [1.00 s]\n']);
});

test('work that waits is shown too, and a name stays text', () => {
  using log = screen();
  using progress = countProgress('reading a\u001b[2J.csv', 'byte');
  progress.advance(1500);
  log.wait(2500);
  log.line.refresh();
  expect(log.written).toEqual(['murmur: reading a\\u001b[2J.csv: 1.5 kB [2.50 s]\n']);
});

test('work inside other work shows the whole', () => {
  using log = screen();
  using _ = countProgress('searching', 'trial', 5);
  log.work('evaluating', 2);
  expect(log.written).toEqual(['murmur: searching: 0 of 5 trials [2.00 s]\n']);
});

test('a terminal gets one line that fits, and is erased at the end', () => {
  using terminal = screen({ isTTY: true, columns: 30 });
  terminal.work('reading', 3);
  expect(terminal.written).toEqual([
    `${ERASE}murmur: reading: 2 of 3 rows…`,
    `${ERASE}murmur: reading: 3 of 3 rows…`,
    ERASE,
  ]);
});

test('other output erases the line, and an unfinished line of it is left alone', () => {
  using terminal = screen({ isTTY: true });
  using progress = countProgress('generating', 'token');
  terminal.wait(2000);
  progress.advance();
  terminal.line.makeRoomFor('To be, or');
  terminal.wait(5000);
  progress.advance();
  expect(terminal.written).toEqual([`${ERASE}murmur: generating: 1 token [2.00 s]`, ERASE]);
});

test('the work of another thread is shown without the work inside it', () => {
  using log = screen();
  const relayed = new RelayedProgress();
  const rows = { activity: 'reading', unit: 'row', total: 8, done: 0, hasEnded: false };
  relayed.take(rows);
  relayed.take({ ...rows, activity: 'parsing', done: 7, hasEnded: true });
  log.wait(2000);
  relayed.take({ ...rows, done: 4 });
  relayed.take({ ...rows, done: 8, hasEnded: true });
  log.wait(60_000);
  log.line.refresh();
  expect(log.written).toEqual(['murmur: reading: 4 of 8 rows [2.00 s, about 2.00 s left]\n']);
});
