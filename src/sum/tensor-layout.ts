import type { Range } from './delta.ts';

/** The positions of an update count from the start of a slice of this many parameters. See src/codecs/slices.ts. */
export const SLICE_SIZE = 2 ** 30;

/** A named tensor of the shared sum. */
export interface TensorSpec {
  readonly name: string;
  readonly shape: readonly number[];
}

/** A tensor's position in the flat parameter vector. */
export type Placed<Spec extends TensorSpec = TensorSpec> = Spec & {
  /** Index of the tensor's first element in the flat vector. */
  readonly offset: number;
  readonly size: number;
};

/** Tensors concatenated into one flat vector, in order and without gaps. */
export interface TensorLayout<Spec extends TensorSpec = TensorSpec> {
  readonly size: number;
  readonly tensors: readonly Placed<Spec>[];
  /** Tests lower it from `SLICE_SIZE`, to give a small model several slices. */
  readonly sliceSize?: number | undefined;
}

export function sliceSizeOf({ sliceSize = SLICE_SIZE }: TensorLayout): number {
  return sliceSize;
}

export function concatenate<Spec extends TensorSpec>(specs: readonly Spec[]): TensorLayout<Spec> {
  let offset = 0;
  const tensors = specs.map((spec) => {
    const size = spec.shape.reduce((product, side) => product * side, 1);
    const placed = { ...spec, offset, size };
    offset += size;
    return placed;
  });
  return { size: offset, tensors };
}

/** Returns the index of the tensor that holds a position. */
export function tensorIndexAt({ tensors }: TensorLayout, position: number): number {
  let [low, high] = [0, tensors.length - 1];
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (tensors[middle]!.offset <= position) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** Yields the part of each tensor that lies in `[low, high)`. */
export function* tensorSlices<Spec extends TensorSpec>(
  layout: TensorLayout<Spec>,
  { low, high }: Range,
): Generator<Range & { readonly tensor: Placed<Spec> }> {
  for (let index = tensorIndexAt(layout, low); index < layout.tensors.length; index++) {
    const tensor = layout.tensors[index]!;
    if (tensor.offset >= high) return;
    const slice = { tensor, low: Math.max(low, tensor.offset), high: Math.min(high, tensor.offset + tensor.size) };
    if (slice.low < slice.high) yield slice;
  }
}
