import { expect, test } from 'vitest';
import { formatRivals, type Trial } from './rival-table.ts';

const workload = { peers: 4, mbits: 10, batch: 64, steps: 400, seconds: 60, target: 0.55, seed: 1 };

/** A run of 100 steps, in which a ring all-reduce would send 2.4 MB. */
function trial(system: string, rank: number | null, seconds: number, accuracy: number): Trial {
  const scores = [{ accuracy, seconds, samples: 25_600, bytes: 240_000 }];
  const settings = rank === null ? {} : { rank };
  return { candidate: { system, settings }, run: { parameters: 1000, loadingSeconds: 20, scores } };
}

test("shows each system's best configuration, and says if a rival wins", () => {
  const text = formatRivals(workload, [
    trial('murmuration', null, 30, 0.56),
    trial('powersgd', 1, 10, 0.5),
    trial('powersgd', 2, 20, 0.55),
  ]);
  const rows = text.split('\n').filter((line) => line.startsWith('| `'));
  expect(rows).toEqual([
    expect.stringMatching(/^\| `powersgd` \(rank 2\) \| 20.0 s .* 1\/10.0 /),
    expect.stringMatching(/^\| `murmuration` \(defaults\) \| 30.0 s /),
  ]);
  expect(text).toContain('`powersgd` wins: `murmuration` takes 1.50 times as long.');
  expect(text).toContain('Also tried: `powersgd` (rank 1): missed');
});

test('a run that ends early without reaching the target does not win', () => {
  const text = formatRivals(workload, [trial('murmuration', null, 10, 0.5), trial('powersgd', 2, 20, 0.6)]);
  expect(text).toContain('`powersgd` wins, because `murmuration` missed the target.');
});
