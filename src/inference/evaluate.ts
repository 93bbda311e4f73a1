import { probeBackend } from '../../peer/machine/tensorflow-home.ts';
import { type ShrinkInit, shrink } from '../compression/model/shrink.ts';
import type { BackendName, Compute } from '../compute/compute.ts';
import { createCompute } from '../compute/tensorflow-compute.ts';
import { requireFit } from '../data/check-sample-shape.ts';
import type { Dataset, Minibatch } from '../data/dataset.ts';
import { type EvaluationSamples, evaluationSamples } from '../data/evaluation-samples.ts';
import { taskForData } from '../data/task-for-data.ts';
import { type Container, parametersOf } from '../formats/mur/container.ts';
import { entriesOf } from '../models/layers/layer.ts';
import type { TensorSlot } from '../models/layout.ts';
import { modelSpecOf, type Topology } from '../models/model-spec.ts';
import { seededRandom } from '../support/random.ts';
import { type MetricName, merit, type Scores } from '../tasks/metrics.ts';
import type { Task } from '../tasks/task.ts';

export interface JudgeComponents {
  readonly dataset: Dataset;
  readonly tensorflowFolder: string;
}

/** Of all samples together, so much of what a layer is given is looked at. */
const MOST_SEEN = 2 ** 25;

/** On the whole test set, by what its data are for. */
export interface ContainerScore extends Scores {
  readonly samples: number;
  readonly backend: BackendName;
}

/** Scores a shipped replica; throws as `judge` does. */
export function scoreContainer(container: Container, components: JudgeComponents): Promise<ContainerScore> {
  return judge(container.model.topology, components, async (compute, { whole }) => {
    const scores = await compute.evaluate(parametersOf(container), whole);
    return { ...scores, samples: whole.count, backend: compute.backend };
  });
}

export interface Shrunk {
  readonly container: Container;
  /** Of both on the half of the test set by which nothing was chosen. */
  readonly samples: number;
  /** The first one that the task has. */
  readonly metric: MetricName;
  readonly scoreBefore: number;
  readonly score: number;
}

/**
 * Makes a shipped replica smaller, as `shrink` does: one half of the test set chooses, the other one tells what was lost.
 *
 * @param loss accuracy that may be lost, as a share of all samples; of other tasks by how much their metric may be worse
 */
export function shrinkContainer(
  container: Container,
  { loss, search }: Pick<ShrinkInit, 'loss' | 'search'>,
  components: JudgeComponents,
): Promise<Shrunk> {
  const { topology } = container.model;
  return judge(topology, components, async (compute, samples, { metrics: [metric] }) => {
    const scoreOn = async (parameters: Float32Array, by: Minibatch) =>
      (await compute.evaluate(parameters, by))[metric]!;
    const accuracyOf = async (parameters: Float32Array) => merit(await scoreOn(parameters, samples.standIn), metric);
    const { layout, multiplyAdds } = modelSpecOf(topology);
    const trained = parametersOf(container);
    const seen = firstOf(samples.standIn, Math.ceil(MOST_SEEN / largestLayer(topology)));
    const passing = (slot: TensorSlot) => compute.layerInputs(layout.tensors.indexOf(slot), trained, seen);
    const trialCost = multiplyAdds * samples.standIn.count;
    const curvature = { model: compute, samples: samples.standIn, passing };
    const tensors = await shrink(container.tensors, { ...curvature, layout, loss, accuracyOf, trialCost, search });
    const smaller = { ...container, tensors };
    const rest = otherHalf(samples);
    return {
      container: smaller,
      samples: rest.count,
      metric,
      scoreBefore: await scoreOn(parametersOf(container), rest),
      score: await scoreOn(parametersOf(smaller), rest),
    };
  });
}

/**
 * Lends the best backend present, with the test samples: all of them, and as a stand-in one half. Throws CONFIG_INVALID where
 * the data are not what the model takes.
 */
async function judge<T>(
  topology: Topology,
  { dataset, tensorflowFolder }: JudgeComponents,
  use: (compute: Compute, samples: EvaluationSamples, task: Task) => Promise<T>,
): Promise<T> {
  requireFit(topology, dataset, { field: '--data', hint: 'give the data that the model was trained for' });
  const task = taskForData({}, dataset);
  const compute = await createCompute({ topology, task, backend: null, tensorflowFolder, probe: probeBackend });
  try {
    return await use(compute, evaluationSamples(dataset, dataset.test.count >> 1, seededRandom(0)), task);
  } finally {
    compute.dispose();
  }
}

/** Numbers that the largest layer gives for one sample. */
function largestLayer(topology: Topology): number {
  const { nodes, inputShape } = modelSpecOf(topology);
  return Math.max(...[inputShape, ...nodes.map(({ outputShape }) => outputShape)].map(entriesOf));
}

function firstOf({ count, inputs }: Minibatch, most: number): Pick<Minibatch, 'count' | 'inputs'> {
  const taken = Math.min(most, count);
  return { count: taken, inputs: inputs.subarray(0, (taken * inputs.length) / count) };
}

function otherHalf({ whole, standIn }: EvaluationSamples): Minibatch {
  return {
    count: whole.count - standIn.count,
    inputs: whole.inputs.subarray(standIn.inputs.length),
    targets: whole.targets.subarray(standIn.targets.length),
  };
}
