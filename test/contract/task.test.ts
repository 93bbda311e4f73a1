import * as core from '@tensorflow/tfjs-core';
// TensorFlow.js' core has no gradients in Node until this is loaded.
import '@tensorflow/tfjs-layers';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { chooseBackend } from '../../src/compute/backends.ts';
import { createCompute } from '../../src/compute/tensorflow-compute.ts';
import { topologyOf } from '../../src/models/zoo.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import { type MetricName, metrics, type Scores } from '../../src/tasks/metrics.ts';
import { withSoftTargets } from '../../src/tasks/soft-targets.ts';
import type { TaskName, TaskSettings } from '../../src/tasks/task.ts';
import { taskOf, tasks } from '../../src/tasks/tasks.ts';

/** Targets to try a task with. */
interface Tried {
  /** One for a model that has so many outputs for each. */
  readonly draw: (random: Random, outputs: number) => number;
  /** Some for which it has none. */
  readonly stray: (outputs: number) => readonly number[];
  /** Whether there may be other than one output for a target. */
  readonly hasClasses: boolean;
  /** Settings beside none. */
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
/** Between which a metric may be. */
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

  /** With the task's own loss, or with that of a student. */
  const losses = fc.tuple(problems, fc.boolean()).map(([{ task, outputs, targets }, isTaught]) => {
    const taught = outputs.map((output) => Math.sin(7 * output) + output);
    return { task: isTaught ? withSoftTargets(task, { taught, targets }) : task, outputs, targets };
  });

  test('is registered under its name, and has metrics of which the loss is one', () => {
    const task = kind.create({});
    expect(task.name).toBe(name);
    expect(task.metrics).toContain('loss');
    expect(new Set(task.metrics).size).toBe(task.metrics.length);
  });

  test('has the gradient of finite differences, and the same loss without it', () => {
    fc.assert(
      fc.property(losses, ({ task, outputs, targets }) => {
        const gradient = new Float32Array(outputs.length).fill(NaN);
        expect(task.loss(outputs, targets, gradient)).toBe(task.loss(outputs, targets));
        for (let i = 0; i < outputs.length; i++) {
          const [above, below] = [outputs.slice(), outputs.slice()];
          above[i]! += 2 ** -8;
          below[i]! -= 2 ** -8;
          const slope = (task.loss(above, targets) - task.loss(below, targets)) / (above[i]! - below[i]!);
          expect(Math.abs(gradient[i]! - slope)).toBeLessThan(1e-4);
        }
      }),
      { numRuns: 100 },
    );
  });

  test('has the same loss and gradient in operations of TensorFlow.js', async () => {
    await chooseBackend('cpu');
    fc.assert(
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

  test('has scores within their ranges, the same in pieces', () => {
    fc.assert(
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

  test('scores better after training', () => {
    fc.assert(
      fc.property(problems, ({ task, count, outputs, targets }) => {
        const [before, trained] = [task.scores(outputs, targets), outputs.slice()];
        const gradient = new Float32Array(outputs.length);
        for (let step = 0; step < 400; step++) {
          task.loss(trained, targets, gradient);
          for (let i = 0; i < trained.length; i++) trained[i]! -= 0.3 * count * gradient[i]!;
        }
        const after = task.scores(trained, targets);
        for (const metric of task.metrics) {
          // A smoothed loss leads away from a certainty that was right.
          if (metric === 'loss' && hasClasses) continue;
          const gain = after[metric]! - before[metric]!;
          expect(metrics[metric] === 'higher' ? gain : -gain).toBeGreaterThanOrEqual(-1e-6);
        }
      }),
      { numRuns: 50 },
    );
  });

  test('takes targets that a model can be trained for, and says which it cannot', () => {
    fc.assert(
      fc.property(problems, ({ task, each, outputs, targets }) => {
        expect(task.checkTargets(targets, outputs.length)).toBeNull();
        for (const target of stray(each)) {
          const withStray = Float32Array.of(...targets, target);
          const misfit = task.checkTargets(withStray, withStray.length * each);
          expect(misfit?.problem).toContain(` ${target} `);
        }
        if (!hasClasses) expect(task.checkTargets(targets, 2 * targets.length)?.problem).toMatch(/^2 outputs for each/);
      }),
    );
  });
});

function sumOf(pieces: readonly Scores[], metric: MetricName): number {
  return pieces.reduce((sum, scores) => sum + scores[metric]!, 0);
}

test('compute refuses targets that its task has no use for', async () => {
  const compute = await createCompute({ topology: topologyOf('mlp-100').topology, backend: null });
  const batch = { count: 1, inputs: new Float32Array(784), targets: Float32Array.of(10) };
  await expect(compute.evaluate(new Float32Array(compute.layout.size), batch)).rejects.toMatchObject({
    code: 'CONFIG_INVALID',
    failure: { field: 'batch.targets', problem: 'class 10 where the model has 10 outputs' },
  });
  compute.dispose();
});

test('a task that is not registered is refused with the names of those that are', () => {
  const known = '"classification", "labels", "next-token", "regression"';
  expect(() => taskOf({ name: 'fortune telling' })).toThrow(
    `task.name: expected one of ${known}, got "fortune telling"`,
  );
});

test('a setting that a task does not know is refused with those that do', () => {
  expect(() => taskOf({ name: 'regression', labelSmoothing: 0.1 })).toThrow(
    /task.labelSmoothing: does not go with regression.*classification or next-token/,
  );
});
