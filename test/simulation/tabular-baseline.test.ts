/** @module-tag slow */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { type Dataset, readTargets, type Split, sampleSize } from '../../trainer/data/dataset.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { taskForData } from '../../trainer/data/task-for-data.ts';
import { openData } from '../../trainer/resolver/data.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { resolveScenarioForData } from '../../trainer/resolver/resolve-for-data.ts';
import { runVirtualSwarm } from '../support/trainer-swarm.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-baseline-'));
});
afterAll(() => rm(folder, { recursive: true }));

interface Workload {
  readonly rows: number;
  readonly noise: number;
  readonly categories?: number;
  readonly link?: (score: number) => number | string;
  /** Replaces the linear score with a function of the inputs. */
  readonly score?: (inputs: readonly number[]) => number;
  readonly seed: number;
  readonly peers?: number;
  readonly samples?: number;
  readonly latencyMs?: number;
}

/** Eight correlated columns of different scales and one categorical column; the target is `link` of a noisy score. */
function generateTable({ rows, noise, categories = 3, link = (value) => value, score }: Workload): string {
  const random = seededRandom(rows);
  const weights = Array.from({ length: 8 }, () => random.normal() / 3);
  const effects = Array.from({ length: categories }, () => random.normal() / 2);
  const lines = Array.from({ length: rows }, () => {
    const common = random.normal();
    const inputs = weights.map(() => 0.6 * common + 0.8 * random.normal());
    const category = random.below(categories);
    const value = (score?.(inputs) ?? dot(inputs, weights) + effects[category]!) + noise * random.normal();
    return [...inputs.map((input, column) => (input * 3 ** column).toFixed(4)), `k${category}`, link(value)].join();
  });
  return ['a,b,c,d,e,f,g,h,kind,target', ...lines].join('\n');
}

/** Trains to the sample limit with no model, training or exchange setting. */
async function train(workload: Workload, targetValue: number) {
  const { seed, peers = 4, samples = 30_000, latencyMs = 1 } = workload;
  await writeFile(join(folder, 'table.csv'), generateTable(workload));
  const data = { kind: 'table', path: 'table.csv' } as const;
  const definition = { name: 'baseline', seed, peers, data, target: { value: targetValue }, limits: { samples } };
  const manifest = await manifestOf(await resolveScenarioForData(definition, folder), folder);
  const dataset = await openData(manifest.data, seed);
  const task = taskForData(manifest, dataset);
  const compute = await createCompute({ topology: manifest.model.topology, task, backend: 'wasm' });
  try {
    const { reports, events } = await runVirtualSwarm(
      { compute, dataset, samples: evaluationSamples(dataset, 2048, seededRandom(seed)) },
      { manifest, link: { latencyMs }, model: { stepMs: 5, evaluationMs: 5 } },
    );
    expect(events.filter((event) => event.type === 'warning' && event.code === 'UPDATE_DISCARDED')).toEqual([]);
    return { report: reports[0]!, dataset };
  } finally {
    compute.dispose();
  }
}

function dot(left: readonly number[], right: readonly number[]): number {
  return left.reduce((sum, value, index) => sum + value * right[index]!, 0);
}

/** Each row's inputs end with a 1 for the intercept. */
function rowsOf(dataset: Dataset, split: Split) {
  const inputs = new Float32Array(sampleSize(dataset));
  const target = new Float32Array(1);
  return Array.from({ length: split.count }, (_, index) => {
    split.read(index, inputs, 0);
    readTargets(split, index, target, 0);
    return { inputs: [...inputs, 1], target: target[0]! };
  });
}

/** Gauss-Jordan elimination on a positive definite matrix whose last column is the right-hand side. */
function solve(system: number[][]): number[] {
  for (const [pivot, pivotRow] of system.entries()) {
    for (const row of system) {
      if (row === pivotRow) continue;
      const factor = row[pivot]! / pivotRow[pivot]!;
      for (const [column, value] of pivotRow.entries()) row[column]! -= factor * value;
    }
  }
  return system.map((row, index) => row.at(-1)! / row[index]!);
}

/** The test loss of least squares, or the test accuracy of logistic regression with a unit L2 penalty, by Newton's method. */
function linearBaseline(dataset: Dataset): number {
  const isLogistic = dataset.task === 'classification';
  const penalty = isLogistic ? 1 : 1e-6;
  const training = rowsOf(dataset, dataset.train);
  let weights = training[0]!.inputs.map(() => 0);
  const predict = (inputs: number[]) => (isLogistic ? 1 / (1 + Math.exp(-dot(inputs, weights))) : dot(inputs, weights));
  for (let iteration = 0; iteration < (isLogistic ? 8 : 1); iteration++) {
    const system = weights.map((weight, i) => [...weights.map((_, j) => (i === j ? penalty : 0)), penalty * weight]);
    for (const { inputs, target } of training) {
      const output = predict(inputs);
      const curvature = isLogistic ? output * (1 - output) : 1;
      const terms = [...inputs.map((input) => curvature * input), output - target];
      for (const [i, input] of inputs.entries())
        for (let j = 0; j < terms.length; j++) system[i]![j]! += input * terms[j]!;
    }
    const step = solve(system);
    weights = weights.map((weight, index) => weight - step[index]!);
  }
  const scores = rowsOf(dataset, dataset.test).map(({ inputs, target }) =>
    isLogistic ? Number(Math.round(predict(inputs)) === target) : (predict(inputs) - target) ** 2,
  );
  return scores.reduce((sum, score) => sum + score) / scores.length;
}

test.each<[string, Workload]>([
  ['200 noisy rows for 600 epochs', { rows: 200, noise: 1, seed: 2, samples: 100_000 }],
  ['little noise and two peers', { rows: 500, noise: 0.1, seed: 3, peers: 2 }],
  ['a short run over slow links', { rows: 1000, noise: 0.5, seed: 4, samples: 15_000, latencyMs: 200 }],
  ['a heavy-tailed target', { rows: 1000, noise: 0.5, link: Math.exp, seed: 5 }],
  ['38 categories in 500 rows', { rows: 500, noise: 0.5, categories: 38, seed: 7 }],
])('the RMSE of a regression is within 5 percent of least squares: %s', async (_name, workload) => {
  const { report, dataset } = await train(workload, 0);
  expect(Math.sqrt(report.loss! / linearBaseline(dataset))).toBeLessThan(1.05);
});

const link = (score: number) => (score > 0 ? 'yes' : 'no');

test.each<[string, Workload]>([
  ['500 noisy rows', { rows: 500, noise: 1, link, seed: 1 }],
  ['50 categories and two peers', { rows: 3000, noise: 0.5, categories: 50, link, seed: 2, peers: 2 }],
])('the accuracy of a classifier is within 3 points of logistic regression: %s', async (_name, workload) => {
  const { report, dataset } = await train(workload, 1);
  expect(report.accuracy).toBeGreaterThan(linearBaseline(dataset) - 0.03);
});

test('a classifier separates the inside of a circle from the outside', async () => {
  const score = ([a, b]: readonly number[]) => a! ** 2 + b! ** 2 - 1.4;
  const { report } = await train({ rows: 2000, noise: 0, score, link, seed: 1, samples: 40_000 }, 1);
  expect(report.accuracy).toBeGreaterThan(0.96);
});

test('a regression learns the product of two columns', async () => {
  const { report } = await train({ rows: 1000, noise: 0.1, score: ([a, b]) => a! * b!, seed: 2 }, 0);
  expect(Math.sqrt(report.loss!)).toBeLessThan(0.3);
});
