import type { Preparation } from '../../data/preparation.ts';
import { elementCount } from '../../models/layers/layer.ts';
import type { Usage } from '../mur/usage.ts';
import { BATCH, type Dimensions, type Graph, type Value } from './graph.ts';

export const OUTPUT_NAMES = ['logits', 'probabilities', 'predictions', 'classes'];

/**
 * Declares the outputs of a task.
 *
 * @param shape The shape of one sample in `raw`. Only the length of a text may be a name.
 */
export function addOutputs(graph: Graph, raw: Value, shape: Dimensions, { task, preparation }: Usage): void {
  if (task === 'next-token') {
    addProbabilities(graph, raw, shape, 'Softmax');
    return;
  }
  // As in `predict`, a sample's outputs are one list, whatever the shape of the last layer.
  const rows = shape.length === 1 ? raw : graph.op('Flatten', [raw]);
  const width = elementCount(shape as number[]);
  if (task === 'regression') addPredictions(graph, rows, width, preparation);
  else if (task === 'labels') addProbabilities(graph, rows, [width], 'Sigmoid');
  else if (width === 1) addProbabilities(graph, asTwoLogits(graph, rows), [2], 'Softmax');
  else addProbabilities(graph, rows, [width], 'Softmax');
  // The names are in the metadata too, but ONNX Runtime for the web cannot read that.
  const { outputs: names } = preparation;
  if (names !== null) graph.output('classes', graph.strings(names), 'STRING', [names.length]);
}

function addProbabilities(graph: Graph, logits: Value, shape: Dimensions, operator: string): void {
  graph.output('logits', logits, 'FLOAT', [BATCH, ...shape]);
  graph.output('probabilities', graph.op(operator, [logits]), 'FLOAT', [BATCH, ...shape]);
}

/** A single logit belongs to the second of two classes, and the first has a logit of zero. */
function asTwoLogits(graph: Graph, logits: Value): Value {
  return graph.op('Pad', [logits, graph.constant('INT64', [0, 1, 0, 0])]);
}

/** Converts the standardized outputs of a regression to the units of its targets. */
function addPredictions(graph: Graph, rows: Value, width: number, { scale = [] }: Preparation): void {
  const scales = Array.from({ length: width }, (_, at) => scale[at] ?? { mean: 0, deviation: 1 });
  const vector = (field: 'mean' | 'deviation') =>
    graph.initializer(
      `output/${field}`,
      'DOUBLE',
      scales.map((each) => each[field]),
    );
  const spread = graph.op('Mul', [graph.cast(rows, 'DOUBLE'), vector('deviation')]);
  graph.output('predictions', graph.op('Add', [spread, vector('mean')]), 'DOUBLE', [BATCH, width]);
}
