/** @module-tag slow */
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { murmurInProcess } from '../bin/in-process.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const murmur = (...args: string[]) => murmurInProcess(args, workplace.folder);

/** Real peers with different compression budgets. They use the full digits test set, as `murmur evaluate` does. */
const budgets = `
import small from './small.mjs';

export default {
  ...small,
  peers: 2,
  data: { kind: 'digits', train: 4000 },
  training: { batchSize: 32, learningRate: 0.2, l1: 5e-5 },
  compression: { enabled: true, density: [0.1, 1], levels: [8, null] },
  target: { value: 1 },
  evaluation: { everySamples: 10_000, samples: 300 },
  limits: { samples: 30_000 },
};
`;

test('every peer saves a model within its budget that has the reported accuracy', async () => {
  await workplace.write('budgets.mjs', budgets);
  const { status, stdout, stderr } = await workplace.run(
    'run',
    'budgets.mjs',
    '--json',
    '--seed',
    '1',
    '--out',
    'runs',
  );
  expect(status, stderr).toBe(3);
  const { peers, ...summary } = JSON.parse(stdout) as Summary;
  expect(summary).toMatchObject({ converged: false, timeToTargetSeconds: null, samplesToTarget: null });
  expect(summary).toMatchObject({ vectorsEqual: true, fingerprintsEqual: true });
  for (const [shard, { file, replicaBytes, denseBytes, accuracy }] of peers.entries()) {
    expect((await readFile(file!)).length).toBe(replicaBytes);
    if (shard % 2 === 0) expect(denseBytes! / replicaBytes!).toBeGreaterThan(20);
    else expect(replicaBytes).toBeGreaterThan(denseBytes!);
    expect(accuracy).toBeGreaterThan(0.5);
    const evaluated = await murmur('evaluate', file!, '--data', 'digits', '--seed', '1', '--json');
    expect(JSON.parse(evaluated.stdout).accuracy).toBeCloseTo(accuracy!, 3);
  }
});
