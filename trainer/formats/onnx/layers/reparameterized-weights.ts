/** Computes reparameterized weights in the graph, so that the file holds only the parameters, quantized or not. */

import { elementCount } from '../../../models/layers/layer.ts';
import { NORM_EPSILON } from '../../../models/layers/reparameterized-weights.ts';
import type { Graph, Value } from '../graph.ts';
import type { ConversionCall, Shape } from './conversion.ts';

/** The counterpart of `effectiveWeights`. `shape` is that of the plain kernel. */
export function effectiveKernel({ graph, config, weights }: ConversionCall, shape: Shape): Value {
  const stored = weights['kernel']!;
  if (config['paired'] === true) return graph.op('Concat', [stored, graph.op('Neg', [stored])], { axis: -1 });
  const shared = config['hashed_to'] as number | undefined;
  const kernel = shared === undefined ? stored : expandHashed(graph, stored, shared, shape);
  if (config['weight_norm'] !== true) return kernel;
  const inputAxes = graph.constant('INT64', [...shape.keys()].slice(0, -1));
  const squares = graph.op('ReduceSumSquare', [kernel, inputAxes]);
  const norms = graph.op('Sqrt', [graph.op('Add', [squares, graph.constant('FLOAT', NORM_EPSILON)])]);
  return graph.op('Mul', [kernel, graph.op('Div', [weights['kernel_length'], norms])]);
}

/** Each weight's hash selects its sign with the lowest bit, and one of `count` values with the others. */
function expandHashed(graph: Graph, values: Value, count: number, shape: Shape): Value {
  const size = elementCount(shape);
  const remainder = (of: Value, divisor: number) =>
    graph.cast(graph.op('Mod', [of, graph.constant('UINT32', divisor)]), 'INT32');
  const hashes = mixedBitsUpTo(graph, count, size);
  const scale = Math.sqrt(count / size);
  const factors = graph.op('Gather', [graph.constant('FLOAT', [-scale, scale]), remainder(hashes, 2)]);
  const chosen = graph.op('Gather', [values, remainder(shiftedRight(graph, hashes, 1), count)]);
  return graph.reshape(graph.op('Mul', [chosen, factors]), shape);
}

/** Computes `mixedBits(seed, index)` for every index below `size`. */
function mixedBitsUpTo(graph: Graph, seed: number, size: number): Value {
  const times = (bits: Value, factor: number) => graph.op('Mul', [bits, graph.constant('UINT32', factor)]);
  const folded = (bits: Value, shift: number) => graph.op('BitwiseXor', [bits, shiftedRight(graph, bits, shift)]);
  const bounds = [1, size + 1, 1].map((bound) => graph.constant('INT32', bound));
  const numbers = graph.cast(graph.op('Range', bounds), 'UINT32');
  const seeded = graph.op('BitwiseXor', [times(numbers, 0x9e3779b1), graph.constant('UINT32', seed)]);
  return folded(times(folded(times(seeded, 0x85ebca6b), 13), 0xc2b2ae35), 16);
}

function shiftedRight(graph: Graph, bits: Value, shift: number): Value {
  return graph.op('BitShift', [bits, graph.constant('UINT32', shift)], { direction: 'RIGHT' });
}
