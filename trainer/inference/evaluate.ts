import { type MetricName, merit } from '../../src/config/metrics.ts';
import type { TensorSlot } from '../../src/config/variable-layout.ts';
import { seededRandom } from '../../src/support/random.ts';
import { blocksOfBatch, dropBound, samplesToShow } from '../compression/model/drop-bound.ts';
import { type ShrinkInit, shrink } from '../compression/model/shrink.ts';
import type { Compute } from '../compute/compute.ts';
import { type Dataset, type Minibatch, sliceBatch } from '../data/dataset.ts';
import { evaluationSamples } from '../data/sampling/evaluation-samples.ts';
import { type Container, parametersOf } from '../formats/mur/container.ts';
import { elementCount } from '../models/layers/layer.ts';
import { modelSpecOf, type Topology } from '../models/model-spec.ts';
import type { Task } from '../tasks/task.ts';

/** Loads a model on a compute backend. The caller must dispose of the result. */
export type OpenCompute = (topology: Topology, task?: Task) => Promise<Compute>;

import { taskOfTestSet } from './score-test-set.ts';

export interface EvaluationComponents {
  readonly dataset: Dataset;
  readonly openCompute: OpenCompute;
}

/** The maximum number of activations recorded for one layer, summed over all samples. */
const MAX_ACTIVATIONS = 2 ** 25;

export interface Shrunk {
  readonly container: Container;
  /** The number of held-out samples on which both scores are measured. */
  readonly samples: number;
  /** The task's primary metric. */
  readonly metric: MetricName;
  readonly scoreBefore: number;
  readonly score: number;
}

/**
 * Compresses a model with `shrink`. Half of the test set guides the compression, and the other half measures its cost.
 *
 * @param loss the allowed drop in accuracy, as a fraction; for other tasks, the allowed increase in loss or error
 */
export async function shrinkContainer(
  container: Container,
  { loss, search }: Pick<ShrinkInit, 'loss' | 'search'>,
  { dataset, openCompute }: EvaluationComponents,
): Promise<Shrunk> {
  const { topology } = container.model;
  const task = taskOfTestSet(topology, dataset);
  const [metric] = task.metrics;
  using cleanup = new DisposableStack();
  const compute = cleanup.adopt(await openCompute(topology, task), (opened) => opened.dispose());
  const samples = evaluationSamples(dataset, dataset.test.count >> 1, seededRandom(0));
  const scoreOn = async (parameters: Float32Array, by: Minibatch) => (await compute.evaluate(parameters, by))[metric]!;
  const meritOf = async (parameters: Float32Array, by: Minibatch) => merit(await scoreOn(parameters, by), metric);
  const accuracyOf = (parameters: Float32Array) => meritOf(parameters, samples.subset);
  const { layout, multiplyAdds } = modelSpecOf(topology);
  const trained = parametersOf(container);
  const fitting = Math.ceil(MAX_ACTIVATIONS / largestLayer(topology));
  const seen = sliceBatch(samples.subset, 0, Math.min(fitting, samples.subset.count));
  const layerInputs = (slot: TensorSlot) => compute.layerInputs(layout.tensors.indexOf(slot), trained, seen);
  const trialCost = multiplyAdds * samples.subset.count;
  const curvature = { model: compute, samples: samples.subset, layerInputs };
  const shrunk = async () => {
    const dropOf = await dropBound(trained, blocksOfBatch(samples.subset), metric, meritOf);
    return shrink(container.tensors, { ...curvature, loss, accuracyOf, dropOf, layout, trialCost, search });
  };
  const tensors = samples.subset.count < samplesToShow(loss, metric) ? container.tensors : await shrunk();
  const smaller = { ...container, tensors };
  const rest = sliceBatch(samples.whole, samples.subset.count, samples.whole.count);
  return {
    container: smaller,
    samples: rest.count,
    metric,
    scoreBefore: await scoreOn(parametersOf(container), rest),
    score: await scoreOn(parametersOf(smaller), rest),
  };
}

/** Returns the number of activations per sample in the largest layer. */
function largestLayer(topology: Topology): number {
  const { nodes, inputShape } = modelSpecOf(topology);
  return Math.max(...[inputShape, ...nodes.map(({ outputShape }) => outputShape)].map(elementCount));
}
