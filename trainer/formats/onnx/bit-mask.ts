import type { Graph, GraphFunction, Value } from './graph.ts';
import type { Numbers, NumberType } from './tensor-data.ts';

const BIT_VALUES = [1, 2, 4, 8, 16, 32, 64, 128];

/** Stores which entries are selected, with the least significant bit first. Returns a flat int32 tensor of 0 and 1. */
export function addMask(graph: Graph, name: string, entries: Numbers, selects: (entry: number) => boolean): Value {
  const bytes = new Uint8Array(Math.ceil(entries.length / 8));
  for (let i = 0; i < entries.length; i++) if (selects(entries[i]!)) bytes[i >> 3]! |= 1 << (i & 7);
  const stored = graph.initializer(name, 'UINT8', bytes, [bytes.length, 1]);
  return graph.call(unpackBits, [stored, graph.constant('INT64', [entries.length])]);
}

const unpackBits: GraphFunction = {
  name: 'UnpackBits',
  parameters: ['bytes', 'count'],
  build(body, bytes, count) {
    const isSet = body.cast(body.op('BitwiseAnd', [bytes, vector(body, 'UINT8', BIT_VALUES)]), 'BOOL');
    return body.op('Slice', [flat(body, body.cast(isSet, 'INT32')), vector(body, 'INT64', [0]), count]);
  },
};

/**
 * Puts `values` where the flat `mask` is 1, and `fill` elsewhere. It counts the ones instead of listing them with
 * `NonZero`, because ONNX Runtime folds only operators whose output has a known size.
 */
export const scatterByMask: GraphFunction = {
  name: 'ScatterByMask',
  parameters: ['mask', 'values', 'fill', 'shape'],
  build(body, mask, values, fill, shape) {
    const counts = body.op('CumSum', [mask, body.op('Constant', [], { value_int: 0 })]);
    const indices = body.op('Reshape', [body.op('Mul', [counts, mask]), shape]);
    return body.op('Gather', [body.op('Concat', [fill, values], { axis: 0 }), indices]);
  },
};

/** Adds the next of `bits` to each of the `indices` that equals `escape`. */
export const resolveEscapes: GraphFunction = {
  name: 'ResolveEscapes',
  parameters: ['indices', 'escape', 'bits'],
  build(body, indices, escapeIndex, bits) {
    const mask = flat(body, body.cast(body.op('Equal', [indices, escapeIndex]), 'INT32'));
    const added = scatterByMask.build(body, mask, bits, vector(body, 'INT32', [0]), body.op('Shape', [indices]));
    return body.op('Add', [indices, added]);
  },
};

function flat(body: Graph, value: Value): Value {
  return body.op('Reshape', [value, vector(body, 'INT64', [-1])]);
}

function vector(body: Graph, type: NumberType, values: readonly number[]): Value {
  return body.op('Constant', [], { value: { type, values } });
}
