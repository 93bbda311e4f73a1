import { addMask, scatterByMask } from './bit-mask.ts';
import type { Graph, Value } from './graph.ts';
import { bitsOf, type NumberType } from './tensor-data.ts';

/** About the size of the nodes that expand a mask. */
const MASK_OVERHEAD_BYTES = 256;

export interface CompactTensor {
  readonly name: string;
  readonly shape: readonly number[];
  readonly entries: Uint8Array | Int8Array | Int16Array | Float32Array;
  /** The type in the file, which must hold the entries exactly. */
  readonly storedType: NumberType;
  /** The type of the result. */
  readonly type: NumberType;
}

/**
 * Stores a tensor whole or, if that is smaller, as a bit mask and its nonzero entries. Returns the expanded tensor. It
 * depends only on initializers, so a runtime computes it once, when it loads the model.
 */
export function addCompactTensor(graph: Graph, { name, shape, entries, storedType, type }: CompactTensor): Value {
  const store = (values: typeof entries, sides: readonly number[]) => {
    const value = graph.initializer(name, storedType, values, sides);
    return storedType === type ? value : graph.cast(value, type);
  };
  let zeros = 0;
  for (let i = 0; i < entries.length; i++) if (entries[i] === 0) zeros++;
  if (zeros * bitsOf(storedType) <= entries.length + 8 * MASK_OVERHEAD_BYTES) return store(entries, shape);
  if (zeros === entries.length) return graph.filled(type, 0, graph.constant('INT64', shape));
  const nonzero = entries.slice(zeros);
  for (let i = 0, count = 0; i < entries.length; i++) if (entries[i] !== 0) nonzero[count++] = entries[i]!;
  return graph.call(scatterByMask, [
    addMask(graph, `${name}/mask`, entries, (entry) => entry !== 0),
    store(nonzero, [nonzero.length]),
    graph.constant(type, [0]),
    graph.constant('INT64', shape),
  ]);
}
