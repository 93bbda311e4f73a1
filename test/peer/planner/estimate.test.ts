import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { estimateLoop } from '../../../loop/process/estimate-loop.ts';

/** Has the bits of GPT-2 with steps of 300 ms on this uplink, but steps so slow that the sidecar keeps up. */
const speedUpOf = (mbits: number, peers = 4, maxSteps?: number) =>
  estimateLoop({ parameters: 124e6, stepMs: 30_000, uplinkBytesPerSecond: (mbits * 1e4) / 8, peers, maxSteps }).speedUp;

test('a faster link never has a lower speed-up', () => {
  const speedUpsOf = (end: 'lowest' | 'highest', maxSteps?: number) =>
    [20, 30, 60, 100, 1_000].map((mbits) => speedUpOf(mbits, 4, maxSteps)![end]);
  for (const end of ['lowest', 'highest'] as const) {
    const [short, long] = [speedUpsOf(end, 600), speedUpsOf(end)];
    for (const values of [short, long]) expect(values).toEqual(values.toSorted((a, b) => a - b));
    // In a long run, the highest figure is the number of peers on all of these links.
    expect(short.at(-1)).toBeGreaterThan(short[0]!);
  }
});

test('two peers are promised at most twice the speed', () => {
  expect(speedUpOf(1_000, 2)!.highest).toBeLessThanOrEqual(2);
});

test('a long run gains with any number of peers', () => {
  for (const peers of [4, 16])
    expect(speedUpOf(20, peers, 2400)!.mean).toBeGreaterThan(1.3 * speedUpOf(20, peers, 600)!.mean);
});

test('more than four peers gain only on a faster link, and nothing is promised beyond sixteen', () => {
  for (const steps of [600, 2400]) {
    expect(speedUpOf(20, 16, steps)!.mean).toBeLessThan(1.1 * speedUpOf(20, 4, steps)!.mean);
    expect(speedUpOf(150, 16, steps)!.mean).toBeGreaterThan(1.3 * speedUpOf(150, 4, steps)!.mean);
  }
  expect(speedUpOf(1_000, 64)).toEqual(speedUpOf(1_000, 16));
});

test('there is no figure below the measured range', () => {
  expect(speedUpOf(5)).toBeNull();
});

test("the ranges are those of the manual's table, without the classes that are split by peer", () => {
  const page = readFileSync(new URL('../../../docs/reference/benchmarks.md', import.meta.url), 'utf8');
  const table = page.slice(page.indexOf('<!-- on-link -->'), page.indexOf('| classes split by peer |'));
  const rows = table.trim().split('\n').slice(3);
  expect(rows).toHaveLength(7);
  for (const [column, bits] of [0.35, 0.05, 0.015].entries()) {
    const speedUps = rows.map((row) => Number.parseFloat(row.split('|')[2 + column]!.replace('below 0.25', '0.2')));
    expect(speedUpOf((1.0001 * bits * 124) / 0.3, 4, 600)).toEqual({
      mean: expect.closeTo(speedUps.reduce((product, each) => product * each) ** (1 / speedUps.length), 1),
      lowest: expect.closeTo(Math.min(...speedUps)),
      highest: expect.closeTo(Math.max(...speedUps)),
    });
  }
});

test('a model of 8 billion parameters has partitions of at most half a gigabyte, however long its steps are', () => {
  const { plan, memoryBytes } = estimateLoop({ parameters: 8e9, stepMs: 600_000, uplinkBytesPerSecond: 1e9, peers: 2 });
  expect((4 * 8e9) / plan.passRounds).toBeLessThanOrEqual(2 ** 29);
  expect(memoryBytes).toBeGreaterThan(12 * 8e9);
});
