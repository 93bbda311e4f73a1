import type { Graph, Value } from '../graph.ts';
import { type Conversion, sequenceLength } from './conversion.ts';
import { affine } from './dense.ts';

/** Swaps the positions and the heads in [batch, positions, heads, depth], or back. */
const BY_HEAD = [0, 2, 1, 3];
const BY_HEAD_TRANSPOSED = [0, 2, 3, 1];

export const attention: Conversion = {
  takesPrefix: (config) => config['causal'] === true,
  convert([x], { graph, config, weights, inputShape }) {
    const width = inputShape[1]!;
    const heads = config['num_heads'] as number;
    const depth = width / heads;
    const qkv = graph.reshape(affine(graph, x!, weights['qkv_kernel']!, weights['qkv_bias']), [0, 0, 3, heads, depth]);
    const [queries, keys, values] = [BY_HEAD, BY_HEAD_TRANSPOSED, BY_HEAD].map((order, part) =>
      graph.transpose(graph.op('Gather', [qkv, graph.constant('INT64', part)], { axis: 2 }), order),
    );
    const scaled = graph.op('Mul', [queries, graph.constant('FLOAT', 1 / Math.sqrt(depth))]);
    const scores = graph.op('MatMul', [scaled, keys]);
    const masked = config['causal'] === true ? graph.op('Add', [scores, causalMask(graph, x!)]) : scores;
    const mixed = graph.op('MatMul', [graph.op('Softmax', [masked]), values]);
    const joined = graph.reshape(graph.transpose(mixed, BY_HEAD), [0, 0, width]);
    return affine(graph, joined, weights['output_kernel']!, weights['output_bias']);
  },
};

/** Returns the additive mask: 0 on and below the diagonal, and minus infinity above it. */
function causalMask(graph: Graph, sequences: Value): Value {
  const length = sequenceLength(graph, sequences);
  const square = graph.filled('FLOAT', Number.NEGATIVE_INFINITY, graph.op('Concat', [length, length], { axis: 0 }));
  return graph.op('Trilu', [square, graph.constant('INT64', 1)]);
}
