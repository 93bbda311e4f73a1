import { expect, test } from 'vitest';
import { COMPLETE_BYTES, Journal } from '../../../runner/launch/host/journal.ts';
import type { Entry } from '../../../runner/launch/host/protocol.ts';

const logged = (name: string, step: number): Entry => ({
  type: 'event',
  shard: 0,
  event: { type: 'logged', step, values: { [name]: 1 }, peer: 'p'.repeat(200) },
});
const output = (text: string): Entry => ({ type: 'output', shard: 0, text });
const EXIT: Entry = { type: 'exit', shard: 0, atMs: 0, code: 1, signal: null };

test('a short journal takes every entry', () => {
  const lines: string[] = [];
  const journal = new Journal((line) => lines.push(line), { nowMs: () => 0 }, 0);
  const entries = [logged('loss', 1), output('a'), logged('loss', 2)];
  for (const entry of entries) journal.write(entry);
  expect(lines.map((line) => JSON.parse(line))).toEqual(entries);
});

test('a long journal keeps the latest entry of each series, and the output before an exit', () => {
  const lines: string[] = [];
  const journal = new Journal((line) => lines.push(line), { nowMs: () => 0 }, COMPLETE_BYTES);
  journal.write(logged('accuracy', 0));
  for (let step = 1; step <= 150; step++)
    for (const entry of [logged('loss', step), output(`${step}`)]) journal.write(entry);
  journal.write(EXIT);
  const kept = Array.from({ length: 100 }, (_, index) => output(`${51 + index}`));
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    ...[logged('accuracy', 0), logged('loss', 150)],
    ...[output('murmur: 50 lines omitted\n'), ...kept, EXIT],
  ]);
});

test('a year of 100 lines per second stays below 250 MB', () => {
  let [bytes, nowMs] = [COMPLETE_BYTES, 0];
  const journal = new Journal((line) => (bytes += line.length + 1), { nowMs: () => nowMs }, bytes);
  const line = output('x'.repeat(1000));
  // Whatever a script prints beyond 100 lines per interval is dropped, so the test skips ahead.
  for (let stepMs = 1_000; nowMs < 365 * 86_400_000; nowMs += stepMs, stepMs = Math.max(1_000, nowMs / 300)) {
    for (let count = 0; count < 100; count++) journal.write(line);
    journal.poll();
  }
  expect(bytes).toBeGreaterThan(4 * COMPLETE_BYTES);
  expect(bytes).toBeLessThan(250e6);
});
