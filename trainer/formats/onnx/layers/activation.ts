import type { ActivationName } from '../../../models/layers/activation.ts';
import type { Graph, Value } from '../graph.ts';
import { always, type Conversion, type ConversionCall } from './conversion.ts';

const activations: Readonly<Record<ActivationName, (x: Value, graph: Graph) => Value>> = {
  linear: (x) => x,
  relu: (x, graph) => graph.op('Relu', [x]),
  relu6: (x, graph) => reluUpTo(graph, x, 6),
  elu: (x, graph) => graph.op('Elu', [x]),
  selu: (x, graph) => graph.op('Selu', [x]),
  sigmoid: (x, graph) => graph.op('Sigmoid', [x]),
  tanh: (x, graph) => graph.op('Tanh', [x]),
  softplus: (x, graph) => graph.op('Softplus', [x]),
  softsign: (x, graph) => graph.op('Softsign', [x]),
  swish: (x, graph) => graph.op('Mul', [x, graph.op('Sigmoid', [x])]),
  mish: (x, graph) => graph.op('Mish', [x]),
  gelu: (x, graph) => graph.op('Gelu', [x]),
  gelu_new: (x, graph) => graph.op('Gelu', [x], { approximate: 'tanh' }),
};

/** Applies the activation that a layer's settings name. */
export function activate(x: Value, { graph, config }: ConversionCall): Value {
  return activations[config['activation'] as ActivationName](x, graph);
}

export const activation = elementwise(activate);

export const relu = elementwise((x, { graph, config }) => {
  const limit = config['max_value'] as number | null;
  return limit === null ? graph.op('Relu', [x]) : reluUpTo(graph, x, limit);
});

export const leakyRelu = elementwise((x, { graph, config }) =>
  graph.op('LeakyRelu', [x], { alpha: { float: config['alpha'] as number } }),
);

export const elu = elementwise((x, { graph }) => graph.op('Elu', [x]));

export const dropout = elementwise((x) => x);

export const prelu: Conversion = {
  takesPrefix: (config) => (config['shared_axes'] as number[] | undefined)?.includes(1) ?? false,
  convert: ([x], { graph, weights }) => graph.op('PRelu', [x, weights['alpha']]),
};

export const softmax: Conversion = {
  takesPrefix: always,
  convert: ([x], { graph }) => graph.op('Softmax', [x]),
};

function elementwise(convert: (x: Value, call: ConversionCall) => Value): Conversion {
  return { channels: 'either', takesPrefix: always, convert: ([x], call) => convert(x!, call) };
}

function reluUpTo(graph: Graph, x: Value, limit: number): Value {
  return graph.op('Clip', [x, graph.constant('FLOAT', 0), graph.constant('FLOAT', limit)]);
}
