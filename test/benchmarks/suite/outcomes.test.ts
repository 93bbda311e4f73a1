import { expect, test } from 'vitest';
import type { CellResult } from '../../../benchmarks/suite/cells.ts';
import { outcomeTable } from '../../../benchmarks/suite/outcome-table.ts';
import { outcomesOf } from '../../../benchmarks/suite/outcomes.ts';
import { workloads } from '../../../benchmarks/suite/workloads.ts';

const named = (name: string) => workloads.find((workload) => workload.name === name)!;

/** One seed's runs over 10 Mbit/s. A step takes 0.1 s, and a ring all-reduce of four peers another 0.48 s. */
function runs(workload: string, seed: number, [alone, synchronous, swarm]: [number, number, number]): CellResult[] {
  const curve = [
    { step: 50, score: alone },
    { step: 100, score: synchronous },
  ];
  const cost = { parameters: 100_000, steps: 100, seconds: 12.5, computeSeconds: 10, bytes: 2.4e6 };
  return [
    { workload, seed, run: 'alone', score: alone },
    { workload, seed, run: 'synchronous', score: synchronous, curve },
    { workload, seed, run: 10, score: swarm, cost },
  ];
}

test('an outcome compares the mean over seeds with both references and with a ring all-reduce', () => {
  const outcomes = outcomesOf(named('text'), [...runs('text', 1, [3, 2, 2.1]), ...runs('text', 2, [3, 2, 2.3])]);
  expect(outcomeTable(outcomes).split('\n')[2]).toBe(
    '| Character transformer | 10 | 3.000 | 2.000 | 2.200 | **80.0% (miss)** | 1/100 | **80.0% (miss)** | 12.5 s | 52.2 s |',
  );
});

test('a swarm whose score all-reduce never reaches is no miss', () => {
  const [outcome] = outcomesOf(named('resnet'), runs('resnet', 1, [0.5, 0.6, 0.61]));
  expect(outcome).toMatchObject({ allReduceSeconds: null, misses: { gain: false, time: false } });
});

test.each([
  [0.5, false],
  [0.4, true],
])('if the references are within noise, a swarm at %d is judged by that noise', (swarm, isMiss) => {
  const results = [...runs('resnet', 1, [0.5, 0.51, swarm]), ...runs('resnet', 2, [0.55, 0.56, swarm])];
  expect(outcomesOf(named('resnet'), results)).toMatchObject([{ gain: null, misses: { gain: isMiss } }]);
});

test('a seed counts only if it has both references, which may be shared', () => {
  const own = runs('resnet-16-peers', 1, [0.3, 0.6, 0.6]).filter(({ run }) => run !== 'synchronous');
  expect(outcomesOf(named('resnet-16-peers'), own)).toEqual([]);
  expect(outcomesOf(named('resnet-16-peers'), [...own, ...runs('resnet', 1, [0.5, 0.6, 0.5])])).toMatchObject([
    { gain: 1 },
  ]);
});
