import { partitionRange, type Range } from '../../../src/sum/delta.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import type { RowGrid } from '../../accumulator/row-magnitudes.ts';
import type { SyncedTensor } from '../../accumulator/synced-tensor.ts';

/**
 * A block has at most `BLOCK_ENTRIES` entries, and at most `MAX_SIDE` rows or columns. These limits bound the kernels'
 * memory.
 */
export const BLOCK_ENTRIES = 2 ** 20;
export const MAX_SIDE = 2 ** 16;
/**
 * A tensor counts as a stack of matrices only if its last two axes are at least this long. This excludes convolution
 * kernels, whose last two axes are short.
 */
const MIN_STACKED_SIDE = 32;

/**
 * A tensor viewed as a stack of row-major matrices. It does not matter which axis forms the rows, because a matrix and
 * its transpose have the same singular values.
 */
export interface MatrixView extends RowGrid {
  /** The number of entries in each matrix of the stack. */
  readonly entries: number;
  /** Whether the tensor is treated as a vector. Its rows are then arbitrary groups, with no singular directions. */
  readonly isVector: boolean;
}

/** The unit on which the learning rule works: whole rows of one matrix, or a part of one row. */
export interface Block extends Range {
  readonly columns: number;
  /** The index of the block's first row within the tensor. */
  readonly firstRow: number;
}

export function matrixViewOf({ shape, offset, size, outputAxis }: Placed<SyncedTensor>): MatrixView {
  const range = { low: offset, high: offset + size };
  const sides = shape.filter((side) => side > 1);
  const [first = 1, height = 1, width = 1] = [sides[0], sides.at(-2), sides.at(-1)];
  const isStack = sides.length > 2 && Math.min(height, width) >= Math.max(MIN_STACKED_SIDE, first);
  // A tensor is a convolution if its output axis is last and it has at least four axes. Three axes are not enough,
  // because the tensor may be an attention weight of shape (inputs, heads, outputs per head).
  const isConvolution = outputAxis === 'last' && sides.length > 3;
  const columns = isStack || isConvolution || (outputAxis === 'last' && width >= first) ? width : size / first;
  if (sides.length < 2 || columns > MAX_SIDE)
    return { ...range, columns: Math.max(1, Math.ceil(size / MAX_SIDE)), entries: size, isVector: true };
  return { ...range, columns, entries: isStack && !isConvolution ? height * width : size, isVector: false };
}

/** Splits a range of a tensor into blocks. */
export function* blocksOf({ low: offset, columns, entries }: MatrixView, range: Range): Generator<Block> {
  const maxRows = Math.min(MAX_SIDE, Math.floor(BLOCK_ENTRIES / columns));
  for (let low = range.low; low < range.high;) {
    const at = low - offset;
    const left = Math.min(range.high - low, entries - (at % entries));
    const width = Math.min(left, columns - (at % columns));
    const rowsLeft = width < columns ? 1 : Math.floor(left / columns);
    const high = low + width * partitionRange(0, Math.ceil(rowsLeft / maxRows), rowsLeft).high;
    yield { low, high, columns: width, firstRow: Math.floor(at / columns) };
    low = high;
  }
}

/** Groups a tensor's blocks into jobs. A partial row stays in the same job as the adjacent rows. */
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
