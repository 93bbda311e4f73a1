/** @module-tag frameworks */

import { execFile, spawnSync } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { RunMetrics } from '../../runner/events/run-metrics.ts';
import { tensorBoardFile } from '../../runner/results/report/tensorboard.ts';
import { trainerWorkload } from '../../trainer/results/trainer-workload.ts';
import { testManifest } from '../support/manifest.ts';

const python = process.env['MURMUR_PYTHON'] ?? 'python3';
const hasTensorBoard = spawnSync(python, ['-c', 'import tensorboard']).status === 0;
const START_MS = 1_790_000_000_000;

const script = `
import json, sys
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
events = EventAccumulator(sys.argv[1])
events.Reload()
print(json.dumps({tag: [[each.wall_time, each.step, each.value] for each in events.Scalars(tag)] for tag in events.Tags()['scalars']}))
`;

/** Evaluates at the given sample counts, one per second, and returns what TensorBoard's own reader finds. */
async function curvesOf(samples: readonly number[]) {
  const manifest = testManifest({ peers: 1 });
  const metrics = new RunMetrics(manifest);
  const common = { peer: 'one', type: 'evaluation', latentAccuracy: null, whole: false, tookSeconds: 0.1 } as const;
  for (const [k, swarmSamples] of samples.entries()) {
    const n = k + 1;
    metrics.add(0, { ...common, swarmSamples, accuracy: n / 4, bytesSent: 1_000 * n, atMs: START_MS + 1_000 * n });
  }
  const folder = await mkdtemp(join(tmpdir(), 'murmur-tensorboard-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const { name, content } = tensorBoardFile(trainerWorkload(manifest).scalarsOf(metrics), START_MS)!;
  await writeFile(join(folder, name), content);
  const { stdout } = await promisify(execFile)(python, ['-c', script, folder]);
  return JSON.parse(stdout) as Record<string, number[][]>;
}

const missing = `${python} has no tensorboard: name one that does with MURMUR_PYTHON`;

test("TensorBoard's own reader finds a run's curves", async ({ skip }) => {
  skip(!hasTensorBoard, missing);
  const at = (n: number, value: number) => [START_MS / 1000 + n, 10_000_000_000 * n, value];
  expect(await curvesOf([1e10, 2e10, 3e10])).toEqual({
    accuracy: [at(1, 0.25), at(2, 0.5), at(3, 0.75)],
    bytes_sent: [at(1, 1_000), at(2, 2_000), at(3, 3_000)],
  });
});

test('the steps only rise, even if the sample count goes back', async ({ skip }) => {
  skip(!hasTensorBoard, missing);
  const { accuracy } = await curvesOf([100, 200, 157, 200, 300]);
  expect(accuracy!.map(([, step]) => step)).toEqual([100, 200, 300]);
});
