import { expect, test } from 'vitest';
import { linkTable } from '../../../benchmarks/speed-up/on-link.ts';

test('each link gets a column with the share of the closing, and a mean over the IID workloads', () => {
  const run = { limit: 0.05, seconds: 50, closing_seconds: 2 };
  const table = linkTable([
    { ...run, workload: 'gpt', by_clock: 4 },
    { ...run, workload: 'lora', by_clock: 1 },
    { ...run, workload: 'classes', by_clock: 0.1 },
  ]);
  expect(table.split('\n').slice(2)).toEqual([
    '| GPT, AdamW | 4.0 (4%) |',
    '| LoRA | 1.0 (4%) |',
    '| classes split by peer | below 0.25 (4%) |',
    '| **geometric mean, IID** | **2.0** |',
  ]);
});
