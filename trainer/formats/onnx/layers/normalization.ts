import type { Graph, Value } from '../graph.ts';
import { always, type Conversion, type ConversionCall } from './conversion.ts';

export const batchNormalization: Conversion = {
  channels: 'first',
  takesPrefix: always,
  convert([x], call) {
    const { moving_mean, moving_variance } = call.weights;
    return call.graph.op('BatchNormalization', [x, ...gainAndBias(call), moving_mean, moving_variance], epsilon(call));
  },
};

export const layerNormalization: Conversion = {
  takesPrefix: always,
  convert: ([x], call) => call.graph.op('LayerNormalization', [x, ...gainAndBias(call)], epsilon(call)),
};

/** Treats each group as one channel of an instance normalization, which more runtimes have than a group normalization. */
export const groupNormalization: Conversion = {
  channels: 'first',
  convert([x], call) {
    const { graph, config, inputShape } = call;
    const groups = config['groups'] as number;
    const inputs = [graph.reshape(x!, [0, groups, -1]), repeated(graph, 1, groups), repeated(graph, 0, groups)];
    const [channels, sides] = [inputShape.at(-1)!, inputShape.slice(0, -1)];
    const normal = graph.reshape(graph.op('InstanceNormalization', inputs, epsilon(call)), [0, channels, ...sides]);
    const [gain, bias] = gainAndBias(call).map((vector) => graph.reshape(vector, [channels, ...sides.map(() => 1)]));
    return graph.op('Add', [graph.op('Mul', [normal, gain]), bias]);
  },
};

/** Returns the learned scale and shift, or ones and zeros for a layer without them. */
function gainAndBias({ graph, weights: { gamma, beta }, inputShape }: ConversionCall): Value[] {
  const channels = inputShape.at(-1)!;
  return [gamma ?? repeated(graph, 1, channels), beta ?? repeated(graph, 0, channels)];
}

function repeated(graph: Graph, value: number, count: number): Value {
  return graph.filled('FLOAT', value, graph.constant('INT64', [count]));
}

function epsilon({ config }: ConversionCall) {
  return { epsilon: { float: config['epsilon'] as number } };
}
