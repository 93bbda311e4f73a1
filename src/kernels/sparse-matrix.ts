/** These three equal the constants in sparse.c. */
const SLICE = 8;
const PANEL_OUTPUTS = 256;
const BLOCK_INPUTS = 176;

/**
 * A weight matrix without its zeros, in the sliced ELLPACK format (Kreutzer et al., "A unified sparse matrix data format
 * for efficient general sparse matrix-vector multiplication on modern processors with wide SIMD units", 2014).
 *
 * The matrix is cut into panels of outputs, and each panel into blocks of inputs, so that a block's operands stay in the
 * cache. A block's outputs are sorted by their number of weights, and form slices of eight. A slice is a sequence of
 * steps, each with one weight of all its outputs. Outputs with fewer weights are padded with zeros.
 */
export interface SparseMatrix {
  readonly inputs: number;
  readonly outputs: number;
  /** The weights, step by step. */
  readonly values: Float32Array;
  /** One byte for each weight: its input, counted from 1 within the block. Padding has 0. */
  readonly features: Uint32Array;
  /** One byte for each output of each slice: its position in the panel. */
  readonly targets: Uint32Array;
  /** The first step of each slice, and then the number of steps. */
  readonly starts: Uint32Array;
}

/** A row-major matrix with a row for each input. */
export interface DenseMatrix {
  readonly inputs: number;
  readonly outputs: number;
  /** The weights, or with a codebook their codes: 0 for zero, and otherwise 1 + the index into it. */
  readonly entries: Float32Array | Uint8Array;
  readonly codebook?: Float32Array;
}

/** A range of inputs and outputs, and the number of its first slice. */
interface Block {
  readonly firstInput: number;
  readonly endInput: number;
  readonly firstOutput: number;
  readonly width: number;
  readonly firstSlice: number;
}

/** Removes the zeros of a matrix. Returns null if more than `maxWeights` would remain, including the padding. */
export function sparseMatrixOf(dense: DenseMatrix, maxWeights: number): SparseMatrix | null {
  const { inputs, outputs } = dense;
  const blocks = blocksOf(inputs, outputs);
  const targets = new Uint8Array(blocks.length * PANEL_OUTPUTS);
  const starts = new Uint32Array(targets.length / SLICE + 1);
  for (const block of blocks) {
    const counts = countWeights(dense, block);
    // The sort is stable, so the positions beyond a narrow panel's outputs stay last.
    const order = [...counts.keys()].sort((a, b) => counts[b]! - counts[a]!);
    targets.set(order, block.firstSlice * SLICE);
    for (let at = 0, slice = block.firstSlice; at < PANEL_OUTPUTS; at += SLICE, slice++) {
      starts[slice + 1] = starts[slice]! + counts[order[at]!]!;
    }
    if (starts[block.firstSlice + PANEL_OUTPUTS / SLICE]! * SLICE > maxWeights) return null;
  }
  const values = new Float32Array(starts.at(-1)! * SLICE);
  const features = new Uint32Array(values.length / 4);
  const sparse = { inputs, outputs, values, features, targets: new Uint32Array(targets.buffer), starts };
  for (const block of blocks) copyWeights(dense, block, sparse);
  return sparse;
}

/** Returns the row-major weights, with their zeros. */
export function denseWeightsOf(sparse: SparseMatrix): Float32Array {
  const { inputs, outputs, values, starts } = sparse;
  const features = new Uint8Array(sparse.features.buffer);
  const targets = new Uint8Array(sparse.targets.buffer);
  const weights = new Float32Array(inputs * outputs);
  for (const { firstInput, firstOutput, firstSlice } of blocksOf(inputs, outputs)) {
    for (let slice = firstSlice; slice < firstSlice + PANEL_OUTPUTS / SLICE; slice++) {
      for (let at = starts[slice]! * SLICE; at < starts[slice + 1]! * SLICE; at++) {
        const output = firstOutput + targets[slice * SLICE + (at % SLICE)]!;
        if (features[at] !== 0) weights[(firstInput + features[at]! - 1) * outputs + output] = values[at]!;
      }
    }
  }
  return weights;
}

function blocksOf(inputs: number, outputs: number): Block[] {
  const blocks: Block[] = [];
  for (let firstOutput = 0; firstOutput < outputs; firstOutput += PANEL_OUTPUTS) {
    const width = Math.min(PANEL_OUTPUTS, outputs - firstOutput);
    for (let firstInput = 0; firstInput < inputs; firstInput += BLOCK_INPUTS) {
      const endInput = Math.min(inputs, firstInput + BLOCK_INPUTS);
      blocks.push({ firstInput, endInput, firstOutput, width, firstSlice: (blocks.length * PANEL_OUTPUTS) / SLICE });
    }
  }
  return blocks;
}

/** Returns the number of nonzero weights at each position of a panel. */
function countWeights(
  { entries, outputs }: DenseMatrix,
  { firstInput, endInput, firstOutput, width }: Block,
): Int32Array {
  const counts = new Int32Array(PANEL_OUTPUTS);
  for (let input = firstInput; input < endInput; input++) {
    const row = input * outputs + firstOutput;
    for (let target = 0; target < width; target++) counts[target]! += Number(entries[row + target] !== 0);
  }
  return counts;
}

function copyWeights({ entries, codebook, outputs }: DenseMatrix, block: Block, sparse: SparseMatrix): void {
  const { firstInput, endInput, firstOutput, width, firstSlice } = block;
  const { values, starts } = sparse;
  const features = new Uint8Array(sparse.features.buffer);
  /** Where the next weight of each output goes. */
  const next = new Int32Array(PANEL_OUTPUTS);
  for (const [rank, target] of new Uint8Array(sparse.targets.buffer, firstSlice * SLICE, PANEL_OUTPUTS).entries()) {
    next[target] = starts[firstSlice + Math.floor(rank / SLICE)]! * SLICE + (rank % SLICE);
  }
  for (let input = firstInput; input < endInput; input++) {
    const row = input * outputs + firstOutput;
    for (let target = 0; target < width; target++) {
      const entry = entries[row + target]!;
      if (entry === 0) continue;
      const at = next[target]!;
      values[at] = codebook === undefined ? entry : codebook[entry - 1]!;
      features[at] = 1 + input - firstInput;
      next[target] = at + SLICE;
    }
  }
}
