import * as core from '@tensorflow/tfjs-core';
// The TensorFlow.js core has no gradients in Node until this module is loaded.
import '@tensorflow/tfjs-layers';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type MetricName, metrics, type Scores } from '../../src/config/metrics.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import { withSoftTargets } from '../../trainer/tasks/soft-targets.ts';
import type { TaskName, TaskSettings } from '../../trainer/tasks/task.ts';
import { taskOf, tasks } from '../../trainer/tasks/tasks.ts';
import { useCpuBackend } from '../support/cpu-backend.ts';

/** Test targets for a task. */
interface Tried {
  /** Generates a valid target, given the number of outputs per target. */
  readonly draw: (random: Random, outputs: number) => number;
  /** Returns invalid targets. */
  readonly stray: (outputs: number) => readonly number[];
  /** Whether a target can have more than one output. */
  readonly hasClasses: boolean;
  /** Settings to test in addition to the defaults. */
  readonly settings?: (outputs: number) => TaskSettings;
}

const classes: Tried = {
  draw: (random, outputs) => random.below(outputs),
  stray: (outputs) => [outputs, outputs + 7, -1, 0.5, Number.NaN],
  hasClasses: true,
};
const tried: Readonly<Record<TaskName, Tried>> = {
  classification: {
    ...classes,
    settings: (outputs) => ({
      labelSmoothing: 0.2,
      classWeights: Array.from({ length: outputs }, (_, label) => 1 + (label % 3)),
    }),
  },
  'next-token': { ...classes, settings: () => ({ labelSmoothing: 0.1 }) },
  labels: { draw: (random) => random.below(2), stray: () => [2, -1, Number.NaN], hasClasses: false },
  regression: {
    draw: (random) => random.normal(),
    stray: () => [Number.NaN, Number.POSITIVE_INFINITY],
    hasClasses: false,
    settings: () => ({ scale: [3] }),
  },
};
/** The valid range of each metric. */
const ranges: Readonly<Record<MetricName, readonly [least: number, most: number]>> = {
  accuracy: [0, 1],
  loss: [0, Number.POSITIVE_INFINITY],
  error: [0, Number.POSITIVE_INFINITY],
};

const sizes = fc.record({
  count: fc.integer({ min: 1, max: 9 }),
  classes: fc.integer({ min: 1, max: 12 }),
  isSet: fc.boolean(),
  seed: fc.nat(),
});

describe.each([...tasks])('the task %s', (name, kind) => {
  const { draw, stray, hasClasses, settings } = tried[name as TaskName];
  const problems = sizes.map(({ count, classes, isSet, seed }) => {
    const random = seededRandom(seed);
    const each = hasClasses ? classes : 1;
    return {
      task: taskOf({ name, ...(isSet && settings?.(each)) }),
      count,
      each,
      outputs: Float32Array.from({ length: count * each }, () => 3 * random.normal()),
      targets: Float32Array.from({ length: count }, () => draw(random, each)),
    };
  });

  /** Uses either the task's own loss or the distillation loss. */
  const losses = fc.tuple(problems, fc.boolean()).map(([{ task, outputs, targets }, isTaught]) => {
    const taught = outputs.map((output) => Math.sin(7 * output) + output);
    return { task: isTaught ? withSoftTargets(task, { taught, targets }) : task, outputs, targets };
  });

  test('is registered under its name, and its metrics include the loss', () => {
    const task = kind.create({});
    expect(task.name).toBe(name);
    expect(task.metrics).toContain('loss');
    expect(new Set(task.metrics).size).toBe(task.metrics.length);
  });

  test('has the gradient of finite differences, and the same loss without it', async () => {
    await fc.assert(
      fc.property(losses, ({ task, outputs, targets }) => {
        const gradient = new Float32Array(outputs.length).fill(NaN);
        expect(task.loss(outputs, targets, gradient)).toBe(task.loss(outputs, targets));
        for (let i = 0; i < outputs.length; i++) {
          const above = outputs.slice();
          const below = outputs.slice();
          above[i]! += 2 ** -8;
          below[i]! -= 2 ** -8;
          const slope = (task.loss(above, targets) - task.loss(below, targets)) / (above[i]! - below[i]!);
          expect(Math.abs(gradient[i]! - slope)).toBeLessThan(1e-4);
        }
      }),
      { numRuns: 100 },
    );
  });

  test('has the same loss and gradient when built from TensorFlow.js operations', async () => {
    await useCpuBackend();
    await fc.assert(
      fc.property(losses, ({ task, outputs, targets }) => {
        const gradient = new Float32Array(outputs.length);
        const loss = task.loss(outputs, targets, gradient);
        core.tidy(() => {
          const lossOf = (given: core.Tensor) => task.lossOn(core, given, core.tensor1d(targets)) as core.Scalar;
          const { value, grad } = core.valueAndGrad(lossOf)(core.tensor1d(outputs));
          expect(value.dataSync()[0]).toBeCloseTo(loss, 4);
          grad.dataSync().forEach((entry, i) => expect(entry).toBeCloseTo(gradient[i]!, 5));
        });
      }),
      { numRuns: 100 },
    );
  });

  test('has scores within their ranges that add up across batches', async () => {
    await fc.assert(
      fc.property(problems, ({ task, count, each, outputs, targets }) => {
        const whole = task.scores(outputs, targets);
        expect(Object.keys(whole).sort()).toEqual([...task.metrics].sort());
        const pieces = Array.from(targets, (_, row) =>
          task.scores(outputs.subarray(row * each, (row + 1) * each), targets.subarray(row, row + 1)),
        );
        for (const metric of task.metrics) {
          const [least, most] = ranges[metric];
          expect(whole[metric]! / count).toBeGreaterThanOrEqual(least);
          expect(whole[metric]! / count).toBeLessThanOrEqual(most);
          expect(sumOf(pieces, metric)).toBeCloseTo(whole[metric]!, 6);
        }
      }),
      { numRuns: 50 },
    );
  });

  test('scores better after training', async () => {
    await fc.assert(
      fc.property(problems, ({ task, count, outputs, targets }) => {
        const before = task.scores(outputs, targets);
        const trained = outputs.slice();
        const gradient = new Float32Array(outputs.length);
        for (let step = 0; step < 400; step++) {
          task.loss(trained, targets, gradient);
          for (let i = 0; i < trained.length; i++) trained[i]! -= 0.3 * count * gradient[i]!;
        }
        const after = task.scores(trained, targets);
        for (const metric of task.metrics) {
          // Label smoothing moves a confident, correct prediction away from certainty.
          if (metric === 'loss' && hasClasses) continue;
          const gain = after[metric]! - before[metric]!;
          expect(metrics[metric] === 'higher' ? gain : -gain).toBeGreaterThanOrEqual(-1e-6);
        }
      }),
      { numRuns: 50 },
    );
  });

  test('accepts valid targets and names an invalid one', async () => {
    await fc.assert(
      fc.property(problems, ({ task, each, outputs, targets }) => {
        expect(task.checkTargets(targets, outputs.length)).toBeNull();
        // A classifier with one logit has two classes.
        for (const target of stray(task.name === 'classification' ? Math.max(2, each) : each)) {
          const withStray = Float32Array.of(...targets, target);
          const misfit = task.checkTargets(withStray, withStray.length * each);
          expect(misfit?.problem.split(' ')).toContain(`${target}`);
        }
        if (!hasClasses)
          expect(task.checkTargets(targets, 2 * targets.length)?.problem).toMatch(
            /^the model has 2 outputs per (label|target)$/,
          );
      }),
    );
  });
});

function sumOf(pieces: readonly Scores[], metric: MetricName): number {
  return pieces.reduce((sum, scores) => sum + scores[metric]!, 0);
}

test('compute rejects targets that are invalid for its task', async () => {
  const compute = await createCompute({ topology: topologyOf('mlp-100').topology, backend: null });
  const batch = { count: 1, inputs: new Float32Array(784), targets: Float32Array.of(10) };
  await expect(compute.evaluate(new Float32Array(compute.layout.size), batch)).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    failure: { field: 'batch.targets', problem: 'class 10 is out of range for a model with 10 outputs' },
  });
  compute.dispose();
});

test('an unknown task is rejected with the names of the registered tasks', () => {
  const known = '"classification", "labels", "next-token", "regression"';
  expect(() => taskOf({ name: 'fortune telling' })).toThrow(
    `task.name: expected one of ${known}, got "fortune telling"`,
  );
});

test('an unsupported setting is rejected with the tasks that support it', () => {
  expect(() => taskOf({ name: 'regression', labelSmoothing: 0.1 })).toThrow(
    /task.labelSmoothing: is not supported by the regression task.*classification or next-token/,
  );
});
