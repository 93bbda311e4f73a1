import type { Graph, Value } from './graph.ts';

/**
 * Computes `(x - mean) / deviation` along the last axis, and returns it as float32. `x` is float64, because float32
 * would lose the differences between large values such as timestamps.
 */
export function standardized(graph: Graph, x: Value, mean: readonly number[], deviation: readonly number[]): Value {
  const centered = graph.op('Sub', [x, graph.initializer('input/mean', 'DOUBLE', mean)]);
  return graph.cast(graph.op('Div', [centered, graph.initializer('input/deviation', 'DOUBLE', deviation)]), 'FLOAT');
}

/** Returns where `x` is NaN or infinite. Such values count as missing. */
export function missingIn(graph: Graph, x: Value): Value {
  return graph.op('Or', [graph.op('IsNaN', [x]), graph.op('IsInf', [x])]);
}

export function zeroWhere(graph: Graph, condition: Value, x: Value): Value {
  return graph.op('Where', [condition, graph.constant('FLOAT', 0), x]);
}
