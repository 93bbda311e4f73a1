import { expect, test } from 'vitest';
import { formatRivals, type Trial } from '../../benchmarks/rival-table.ts';

const trial = (system: Trial['system'], seconds: number, loss: number, settings = {}): Trial => ({
  system,
  settings,
  scores: [{ steps: 100, seconds, loss }],
});

test("the table has each system's best settings, and gives one machine its faster pace", () => {
  const trials = [
    trial('powersgd', 100, 5, { rank: 1 }),
    trial('powersgd', 100, 4, { rank: 4 }),
    trial('murmuration', 100, 3.5),
  ];
  const text = formatRivals(trials, trial('alone', 120, 4), trial('alone', 200, 3));
  expect(text).toContain(
    '| Murmuration | 100 | 100 s | 3.500 | 1.41 |\n| PowerSGD (rank 4) | 100 | 100 s | 4.000 | 1.00 |',
  );
  expect(text).toContain('Other settings: PowerSGD (rank 1): 5.000.');
});
