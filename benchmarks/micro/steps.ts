import type { BackendName } from '../../src/config/backends.ts';
import { seededRandom } from '../../src/support/random.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import type { Minibatch } from '../../trainer/data/dataset.ts';
import { tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { topologyOf } from '../../trainer/models/zoo.ts';
import { taskOf } from '../../trainer/tasks/tasks.ts';
import { median } from './report.ts';

const WARM_UP_STEPS = 10;

/** Computes one gradient into `into` and returns the loss. */
export type Step = (parameters: Float32Array, batch: Minibatch, into: Float32Array) => Promise<number>;

/** A step to time, with its untimed setup. */
export interface Contestant {
  readonly step: Step;
  readonly prepare?: () => void;
}

export interface Comparison {
  /** The median times across rounds. */
  readonly oneMs: number;
  readonly otherMs: number;
  /** The median ratio of the two times. */
  readonly oneOverOther: number;
}

/** Times two implementations of the same step, alternating between them. */
export async function compareSteps(
  topology: unknown,
  [one, other]: readonly [Contestant, Contestant],
  { batch: count, rounds }: { batch: number; rounds: number },
): Promise<Comparison> {
  const { layout, inputShape, outputShape } = modelSpecOf(topology);
  const random = seededRandom(1);
  const parameters = initialParameters(layout, random);
  const entries = inputShape.reduce((product, side) => product * side, 1);
  const batch: Minibatch = {
    count,
    inputs: Float32Array.from({ length: count * entries }, () => random.uniform()),
    targets: Float32Array.from({ length: count }, () => random.below(outputShape.at(-1)!)),
  };
  const into = new Float32Array(parameters.length);
  const time = async ({ step, prepare }: Contestant) => {
    prepare?.();
    const start = performance.now();
    await step(parameters, batch, into);
    return performance.now() - start;
  };
  const timesMs: { one: number; other: number }[] = [];
  for (let round = -WARM_UP_STEPS; round < rounds; round++) {
    const times = { one: await time(one), other: await time(other) };
    if (round >= 0) timesMs.push(times);
  }
  return {
    oneMs: median(timesMs.map((times) => times.one)),
    otherMs: median(timesMs.map((times) => times.other)),
    oneOverOther: median(timesMs.map((times) => times.one / times.other)),
  };
}

/** Returns a gradient step of a zoo model on random samples. A null `backend` selects the best available. */
export async function zooStep(name: string, count: number, backend: BackendName | null): Promise<() => Promise<void>> {
  const { topology } = topologyOf(name);
  const { inputShape, outputShape } = modelSpecOf(topology);
  // A model with an output at every position is a language model.
  const isText = outputShape.length > 1;
  const task = taskOf({ name: isText ? 'next-token' : 'classification' });
  const compute = await createCompute({ topology, task, backend, tensorflowFolder: tensorflowFolder() });
  const random = seededRandom(1);
  const parameters = initialParameters(compute.layout, random);
  const classes = outputShape.at(-1)!;
  const entries = inputShape.reduce((product, side) => product * side, count);
  const inputs = Float32Array.from({ length: entries }, () => (isText ? random.below(classes) : random.uniform()));
  const targets = Float32Array.from({ length: isText ? entries : count }, () => random.below(classes));
  const into = new Float32Array(parameters.length);
  return async () => {
    await compute.gradient(parameters, { count, inputs, targets }, into);
  };
}
