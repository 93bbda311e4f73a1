import { evenPruner } from '../../../src/compression/pruners/magnitude.ts';
import type { TensorSlot } from '../../../src/config/variable-layout.ts';
import { mixedBits } from '../../../src/support/random.ts';
import type { LayerInputs } from '../../compute/compute.ts';
import { filterScorer, kernelsOf } from './filters.ts';
import type { Pruner } from './pruner.ts';

/** The number of randomly sampled outputs of the next layer that are used to score filters. */
const OUTPUTS = 256;

/**
 * Prunes the filters whose removal changes the next layer's outputs least (Luo, Wu and Lin, ThiNet, ICCV 2017, section
 * 3.2). Each output is a sum of per-filter contributions, and filters are removed greedily to keep the total removed
 * contribution small.
 */
export const thinetPruner: Pruner = {
  name: 'thinet',
  thresholds: evenPruner.thresholds,
  createScorer(layout) {
    const kernels = kernelsOf(layout);
    /** The filter scores of every layer except the last. */
    const scores = new Map<TensorSlot, Float64Array>();
    const scorer = filterScorer(layout, (_, kernel, __, filters) => {
      const own = scores.get(kernel);
      if (own !== undefined) return own;
      // In the output layer, each row gets the score of the filter that feeds it.
      const before = scores.get(kernels.at(-2)!);
      return Float64Array.from({ length: filters }, (_, row) => before?.[row % before.length] ?? 1);
    });
    return {
      ...scorer,
      async observe(parameters, layerInputs) {
        for (const [place, next] of kernels.entries()) {
          if (place === 0) continue;
          const kernel = kernels[place - 1]!;
          const weights = parameters.subarray(next.offset, next.offset + next.size);
          scores.set(
            kernel,
            removalOrder(contributionsOf(await layerInputs(next), { ...next, weights }, kernel.shape.at(-1)!)),
          );
        }
      },
    };
  },
  unmetRequirement(layout) {
    const kernels = kernelsOf(layout);
    const alone = kernels.slice(0, -1).find((kernel, place) => !consumes(kernels[place + 1]!, kernel));
    if (kernels.length > 1 && !alone) return null;
    return `a dense or convolution layer that consumes the output of ${(alone ?? kernels[0])?.name ?? 'another layer'}`;
  },
};

/** Returns whether `next` can take all of its inputs from the outputs of `kernel`, possibly after flattening. */
function consumes(next: TensorSlot, kernel: TensorSlot): boolean {
  const isPlain = [next, kernel].every(({ name }) => /^(dense|conv2d)_\d+\/kernel$/.test(name));
  return isPlain && next.shape.at(-2)! % kernel.shape.at(-1)! === 0;
}

/** Samples outputs of a layer, and returns each previous-layer filter's contribution to each of them. */
export function contributionsOf(
  { count, shape, values }: LayerInputs,
  { shape: kernelShape, weights }: Pick<TensorSlot, 'shape'> & { readonly weights: Float32Array },
  filters: number,
): Float64Array[] {
  const [height = 1, width = 1] = kernelShape.length > 2 ? kernelShape : [];
  const [inputs, units] = kernelShape.slice(-2) as [number, number];
  const [rows, columns] = shape.length > 2 ? (shape as [number, number]) : [1, values.length / count / inputs];
  return Array.from({ length: OUTPUTS }, (_, output) => {
    const draw = (below: number, nth: number) => (mixedBits(output, nth) >>> 0) % below;
    const sample = draw(count, 0);
    const unit = draw(units, 1);
    const top = draw(rows - height + 1, 2);
    const left = draw(columns - width + 1, 3);
    const parts = new Float64Array(filters);
    for (let y = 0; y < height; y++) {
      for (let x = 0; x < width; x++) {
        const from = ((sample * rows + top + y) * columns + left + x) * inputs;
        const row = (y * width + x) * inputs;
        for (let i = 0; i < inputs; i++) parts[i % filters]! += values[from + i]! * weights[(row + i) * units + unit]!;
      }
    }
    return parts;
  });
}

/**
 * Greedily removes the filter that changes the outputs least. Returns each filter's rank, from 1/n (first) to 1 (last).
 */
export function removalOrder(parts: readonly Float64Array[]): Float64Array {
  const filters = parts[0]!.length;
  const order = new Float64Array(filters);
  const squares = new Float64Array(filters);
  for (const row of parts) for (let j = 0; j < filters; j++) squares[j]! += row[j]! ** 2;
  const lost = new Float64Array(parts.length);
  for (let gone = 1; gone <= filters; gone++) {
    const changes = squares.slice();
    for (const [k, row] of parts.entries()) {
      const twice = 2 * lost[k]!;
      if (twice !== 0) for (let j = 0; j < filters; j++) changes[j]! += twice * row[j]!;
    }
    let least = -1;
    for (let j = 0; j < filters; j++) {
      if (order[j] === 0 && (least === -1 || changes[j]! < changes[least]!)) least = j;
    }
    order[least] = gone / filters;
    for (const [k, row] of parts.entries()) lost[k]! += row[least]!;
  }
  return order;
}
