import { expect, test } from 'vitest';
import { seriesOf } from '../../../benchmarks/speed-up/results.ts';
import { speedUpTable } from '../../../benchmarks/speed-up/speed-up-table.ts';

test('the mean is geometric, and a speed-up below the measured range counts as its lower end', () => {
  const swarm = { system: 'swarm', limit: 0.05, bits: 0.04 } as const;
  const table = speedUpTable(
    seriesOf([
      { workload: 'gpt', system: 'ddp', speed_up: 2 },
      { workload: 'gpt', speed_up: 4, ...swarm },
      { workload: 'diffusion', system: 'ddp', speed_up: 8 },
      { workload: 'diffusion', speed_up: 0.001, ...swarm },
    ]),
  );
  expect(table.split('\n').slice(3, 7)).toEqual([
    '| diffusion | 8.0 | below 0.25 |',
    '| **geometric mean, IID** | **4.0** | **1.0** |',
    "| as a share of DDP's | 100% | 25% |",
    '| mean bits sent while training |  | 0.040 |',
  ]);
});

test('classes that are split by peer do not count in the mean', () => {
  const all = seriesOf([
    { workload: 'gpt', system: 'ddp', speed_up: 2 },
    { workload: 'classes', system: 'ddp', speed_up: 8 },
  ]);
  expect(all).toMatchObject([{ geometricMean: expect.closeTo(2) }]);
});
