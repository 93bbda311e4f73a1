import type { CodedTensor, StoredTensor } from '../../../src/compression/coded-tensor.ts';
import type { TensorSpec } from '../../../src/sum/tensor-layout.ts';
import { encodeFixed16 } from '../mur/sixteen-bits.ts';
import { addMask, resolveEscapes } from './bit-mask.ts';
import { addCompactTensor } from './compact-tensor.ts';
import type { Graph, Value } from './graph.ts';
import { floatBits, type NumberType } from './tensor-data.ts';
import { type UniformGrid, uniformGridOf } from './uniform-grid.ts';

/** The number of values that 4 bits can tell apart. */
const NIBBLE_VALUES = 16;
/**
 * 16 levels and the zero of pruned weights are 17 values. The two rarest then share this index, and each of its
 * occurrences gets one more bit. That takes at most 4.12 bits per weight.
 */
const ESCAPE = NIBBLE_VALUES - 1;
/** In a smaller tensor, a codebook and its nodes would take more than the indices save over float16. */
const MIN_CODED_ENTRIES = 128;
/** A smaller float tensor would save less than the node that widens it takes. */
const MIN_NARROWED_ENTRIES = 16;

/** Stores a tensor with no more bits than it needs, and returns its float32 weights. */
export function addWeights(graph: Graph, spec: TensorSpec, tensor: StoredTensor): Value {
  if (tensor instanceof Float32Array) return addFloats(graph, spec, tensor);
  const levels = levelsOf(tensor);
  const { values, indices } = levels;
  if (indices.length < MIN_CODED_ENTRIES) {
    const entries = Float32Array.from(indices, (index) => values[index]!);
    return addFloats(graph, spec, entries);
  }
  const grid = uniformGridOf(values);
  // A grid with gaps, or one of 17 levels, may need 8 bits for its integers where 4 are enough for indices.
  const isGridCompact = grid !== null && (grid.integers.every(isInt4) || values.length > NIBBLE_VALUES + 1);
  return isGridCompact ? addGrid(graph, spec, levels, grid) : addCodebook(graph, spec, levels);
}

/** The distinct values of a quantized tensor, and each entry's index among them. */
interface Levels {
  /** Sorted by descending frequency, so that a mask stands for the most frequent, and the escape for the rarest. */
  readonly values: readonly number[];
  readonly indices: Uint8Array;
}

function levelsOf({ codes, codebook }: CodedTensor): Levels {
  const decoded = [0, ...codebook];
  const codeCounts = new Uint32Array(decoded.length);
  for (let i = 0; i < codes.length; i++) codeCounts[codes[i]!]!++;
  // Pruned entries and a level of zero are one value.
  const counts = new Map<number, number>();
  for (const [code, value] of decoded.entries()) {
    if (codeCounts[code]! > 0) counts.set(value, (counts.get(value) ?? 0) + codeCounts[code]!);
  }
  const values = [...counts.keys()].sort((one, other) => counts.get(other)! - counts.get(one)!);
  const indexOfCode = decoded.map((value) => values.indexOf(value));
  return { values, indices: translated(codes, indexOfCode) };
}

/** Looks up each byte in a table. A loop is several times as fast as `map`. */
function translated(bytes: Uint8Array, table: readonly number[]): Uint8Array {
  const result = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) result[i] = table[bytes[i]!]!;
  return result;
}

function addCodebook(graph: Graph, spec: TensorSpec, levels: Levels): Value {
  const codebook = graph.initializer(`${spec.name}/codebook`, 'FLOAT', levels.values);
  return graph.op('Gather', [codebook, addIndices(graph, spec, levels)]);
}

function addIndices(graph: Graph, { name, shape }: TensorSpec, { values, indices }: Levels): Value {
  const store = (entries: Uint8Array, storedType: NumberType) =>
    addCompactTensor(graph, { name, shape, entries, storedType, type: 'INT32' });
  if (values.length <= NIBBLE_VALUES) return store(indices, 'UINT4');
  if (values.length > NIBBLE_VALUES + 1) return store(indices, 'UINT8');
  const nibbles = translated(indices, [...Array(NIBBLE_VALUES).keys(), ESCAPE]);
  const escaped: number[] = [];
  for (let i = 0; i < indices.length; i++) if (nibbles[i] === ESCAPE) escaped.push(indices[i]!);
  const bits = addMask(graph, `${name}/escapes`, escaped, (index) => index > ESCAPE);
  return graph.call(resolveEscapes, [store(nibbles, 'UINT4'), graph.constant('INT32', ESCAPE), bits]);
}

function addGrid(graph: Graph, { name, shape }: TensorSpec, { indices }: Levels, grid: UniformGrid): Value {
  const integers = addCompactTensor(graph, {
    name,
    // ONNX Runtime would fuse a dequantized matrix with its product, and round the activations to 8 bits there.
    shape: [indices.length],
    entries: new Int8Array(translated(indices, grid.integers).buffer),
    storedType: grid.integers.every(isInt4) ? 'INT4' : 'INT8',
    // By default, ONNX Runtime dequantizes in every run, and it does that several times as fast from 8 bits as from 4.
    type: 'INT8',
  });
  return graph.reshape(graph.op('DequantizeLinear', [integers, addScale(graph, name, grid.scale)]), shape);
}

function isInt4(integer: number): boolean {
  return integer >= -NIBBLE_VALUES / 2 && integer < NIBBLE_VALUES / 2;
}

function addFloats(graph: Graph, { name, shape }: TensorSpec, entries: Float32Array): Value {
  const tensor = { name, shape, type: 'FLOAT' } as const;
  const storedType = floatTypeOf(entries);
  const unit = storedType === 'FLOAT' ? fixedPointUnit(entries) : null;
  if (unit === null) return addCompactTensor(graph, { ...tensor, entries, storedType });
  const multiples = new Int16Array(entries.map((entry) => entry / unit));
  const expanded = addCompactTensor(graph, { ...tensor, entries: multiples, storedType: 'INT16' });
  return graph.op('Mul', [expanded, addScale(graph, name, unit)]);
}

function addScale(graph: Graph, name: string, scale: number): Value {
  return graph.initializer(`${name}/scale`, 'FLOAT', [scale], []);
}

/** Returns the narrowest floating-point type that holds the entries exactly. */
function floatTypeOf(entries: Float32Array): NumberType {
  if (entries.length < MIN_NARROWED_ENTRIES) return 'FLOAT';
  if (entries.every((entry) => Math.f16round(entry) === entry)) return 'FLOAT16';
  return floatBits(entries).every((bits) => (bits & 0xffff) === 0) ? 'BFLOAT16' : 'FLOAT';
}

/** Returns the unit of a tensor that a model file stores in 16-bit fixed point, and null for any other. */
function fixedPointUnit(entries: Float32Array): number | null {
  const encoded = encodeFixed16(entries);
  return encoded === null ? null : 2 ** new DataView(encoded.buffer, encoded.byteOffset).getInt8(0);
}
