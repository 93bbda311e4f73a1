import { partitionRange, type Range } from '../../../src/sum/delta.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import type { SyncedTensor } from '../synced-tensor.ts';
import type { RowGrid } from './row-magnitudes.ts';

/** The most entries in a block, and the most rows or columns. They bound the kernels' memory. */
export const BLOCK_ENTRIES = 2 ** 20;
export const MAX_SIDE = 2 ** 16;
/** The leading axes of a tensor count as a stack if its last two have this length. A convolution's window is shorter. */
const MIN_STACKED_SIDE = 32;

/** A tensor as a stack of row-major matrices. Transposing them would change neither their rank nor their spectrum. */
export interface MatrixView extends RowGrid {
  /** The entries of each matrix in the stack. */
  readonly entries: number;
  /** Whether the rows are only groups of entries, which have no directions. */
  readonly isVector: boolean;
}

/** Whole rows of one matrix, or a part of one row. */
export interface Block extends Range {
  readonly columns: number;
  /** Counted from the start of the tensor. */
  readonly firstRow: number;
}

export function matrixViewOf({ shape, offset, size, outputAxis }: Placed<SyncedTensor>): MatrixView {
  const range = { low: offset, high: offset + size };
  const sides = shape.filter((side) => side > 1);
  const [first = 1, height = 1, width = 1] = [sides[0], sides.at(-2), sides.at(-1)];
  const isStack = sides.length > 2 && Math.min(height, width) >= Math.max(MIN_STACKED_SIDE, first);
  // Four axes with the outputs last are a convolution. An attention layer's three may be inputs, heads and their outputs.
  const isConvolution = outputAxis === 'last' && sides.length > 3;
  const columns = isStack || isConvolution || (outputAxis === 'last' && width >= first) ? width : size / first;
  if (sides.length < 2 || columns > MAX_SIDE)
    return { ...range, columns: Math.max(1, Math.ceil(size / MAX_SIDE)), entries: size, isVector: true };
  return { ...range, columns, entries: isStack && !isConvolution ? height * width : size, isVector: false };
}

/** Splits a range of a tensor into blocks. */
export function* blocksOf({ low: offset, columns, entries }: MatrixView, range: Range): Generator<Block> {
  const maxRows = Math.min(MAX_SIDE, Math.floor(BLOCK_ENTRIES / columns));
  for (let low = range.low; low < range.high; ) {
    const at = low - offset;
    const left = Math.min(range.high - low, entries - (at % entries));
    const width = Math.min(left, columns - (at % columns));
    const rowsLeft = width < columns ? 1 : Math.floor(left / columns);
    const high = low + width * partitionRange(0, Math.ceil(rowsLeft / maxRows), rowsLeft).high;
    yield { low, high, columns: width, firstRow: Math.floor(at / columns) };
    low = high;
  }
}

/** Groups a tensor's blocks for one job each. A part of a row stays with the rows next to it. */
export function groupBlocks(blocks: Iterable<Block>, { columns }: MatrixView): Block[][] {
  const groups: Block[][] = [[]];
  let entries = 0;
  for (const block of blocks) {
    const size = block.columns === columns ? block.high - block.low : 0;
    if (entries + size > BLOCK_ENTRIES) {
      groups.push([]);
      entries = 0;
    }
    groups.at(-1)!.push(block);
    entries += size;
  }
  return groups;
}
