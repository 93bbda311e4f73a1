import type { Delta, Range } from '../sum/delta.ts';
import { sliceSizeOf, type TensorLayout, tensorIndexAt } from '../sum/tensor-layout.ts';
import type { CodecContext } from './update-codec.ts';

/** Codecs and their kernels hold positions as 31-bit integers. */
export const MAX_POSITION = 2 ** 31 - 1;

const shiftedLayouts = new WeakMap<TensorLayout, Map<number, TensorLayout>>();

/** A codec's context, whose positions count from `base`. Tensors keep their indices. */
export interface SliceContext extends CodecContext {
  readonly base: number;
}

/** Returns the context of a range relative to the slice in which it begins, so that its positions fit in 31 bits. */
export function sliceContextOf(layout: TensorLayout, { low, high }: Range, unit: number): SliceContext {
  const base = low - (low % sliceSizeOf(layout));
  return { layout: shifted(layout, base), range: { low: low - base, high: high - base }, unit, base };
}

/** Drops the tensors outside a context's range, so that it is small enough to send with every job. */
export function narrowed(context: SliceContext): SliceContext {
  const { layout, range } = context;
  const tensors = layout.tensors.slice(tensorIndexAt(layout, range.low), 1 + tensorIndexAt(layout, range.high - 1));
  return { ...context, layout: { size: layout.size, tensors } };
}

/** Moves a codec's delta from its slice to its place in the model. */
export function inModel(delta: Delta, { base }: SliceContext): Delta {
  return base === 0 ? delta : { ...delta, offset: base + delta.offset };
}

function shifted(layout: TensorLayout, base: number): TensorLayout {
  if (base === 0) return layout;
  return shiftedLayouts.getOrInsert(layout, new Map()).getOrInsertComputed(base, () => {
    const tensors = layout.tensors.map((tensor) => ({ ...tensor, offset: tensor.offset - base }));
    return { size: layout.size - base, tensors };
  });
}
