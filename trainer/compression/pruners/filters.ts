import { evenPruner, globalPruner } from '../../../src/compression/pruners/magnitude.ts';
import type { Layout, TensorSlot } from '../../../src/config/variable-layout.ts';
import type { ImportanceScorer, Pruner } from './pruner.ts';

/** Prunes the filters with the smallest L1 norm (Li et al., Pruning Filters for Efficient ConvNets, ICLR 2017). */
export const filterPruner: Pruner = {
  name: 'filters',
  thresholds: evenPruner.thresholds,
  createScorer: (layout) =>
    filterScorer(layout, (parameters, { offset, size }, filterOf, filters) => {
      const sums = new Float64Array(filters);
      for (let i = 0; i < size; i++) sums[filterOf(i)]! += Math.abs(parameters[offset + i]!);
      return sums.map((sum) => (sum * filters) / size);
    }),
};

/**
 * Prunes the filters with the smallest batch norm scale (Liu et al., Learning Efficient Convolutional Networks through
 * Network Slimming, ICCV 2017). The output layer has no batch norm and is pruned last.
 */
export const scalePruner: Pruner = {
  name: 'batch-norm-scales',
  thresholds: globalPruner.thresholds,
  createScorer(layout) {
    return filterScorer(layout, (parameters, kernel, _, filters) => {
      const scales = scalesOf(layout, kernel);
      if (scales === null) return new Float64Array(filters).fill(largestScale(layout, parameters));
      return Float64Array.from(parameters.subarray(scales.offset, scales.offset + scales.size), Math.abs);
    });
  },
  unmetRequirement(layout) {
    const kernels = kernelsOf(layout).slice(0, -1);
    const bare = kernels.find((kernel) => scalesOf(layout, kernel) === null || !hasBatchNorm(layout, kernel));
    return kernels.length === 0 || bare ? `a batch norm after ${(bare ?? kernelsOf(layout)[0])?.name}` : null;
  },
};

/** Returns one importance score per filter of a tensor. `filterOf` maps an entry's index to its filter. */
type FilterScores = (
  parameters: Float32Array,
  kernel: TensorSlot,
  filterOf: (entry: number) => number,
  filters: number,
) => Float64Array;

/**
 * Creates a scorer that gives all weights of a filter the same score. A filter is a column of the weight matrix. The
 * output layer's columns are the model's outputs, so that layer is pruned by rows, which match the previous layer's
 * filters.
 */
export function filterScorer(layout: Layout, scoresOf: FilterScores): ImportanceScorer {
  const kernels = kernelsOf(layout);
  return {
    writeScores(parameters, into) {
      for (const kernel of kernels) {
        const columns = kernel.shape.at(-1)!;
        const isLast = kernel === kernels.at(-1);
        const filterOf = (entry: number) => (isLast ? Math.floor(entry / columns) : entry % columns);
        const scores = scoresOf(parameters, kernel, filterOf, isLast ? kernel.size / columns : columns);
        for (let i = 0; i < kernel.size; i++) into[kernel.offset + i] = scores[filterOf(i)]!;
      }
    },
  };
}

export function kernelsOf({ tensors }: Layout): readonly TensorSlot[] {
  return tensors.filter(({ role }) => role === 'kernel');
}

/** Returns the tensors between this weight tensor and the next, such as biases and normalization parameters. */
function tensorsAfter({ tensors }: Layout, kernel: TensorSlot): readonly TensorSlot[] {
  const rest = tensors.slice(tensors.findIndex(({ offset }) => offset === kernel.offset) + 1);
  const next = rest.findIndex(({ role }) => role === 'kernel');
  return next === -1 ? rest : rest.slice(0, next);
}

function scalesOf(layout: Layout, kernel: TensorSlot): TensorSlot | null {
  return tensorsAfter(layout, kernel).find(({ role, size }) => role === 'gain' && size === kernel.shape.at(-1)) ?? null;
}

/** Detects a batch norm by its running statistics, which other normalization layers do not have. */
function hasBatchNorm(layout: Layout, kernel: TensorSlot): boolean {
  return tensorsAfter(layout, kernel).some(({ role }) => role === 'statistic');
}

function largestScale(layout: Layout, parameters: Float32Array): number {
  const gains = layout.tensors.filter(({ role }) => role === 'gain');
  return Math.max(
    0,
    ...gains.map(({ offset, size }) =>
      parameters.subarray(offset, offset + size).reduce((most, gain) => Math.max(most, Math.abs(gain)), 0),
    ),
  );
}
