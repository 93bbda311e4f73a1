import type { Layout } from '../../../src/config/variable-layout.ts';
import { penalize } from '../../optimizers/regularizers.ts';
import { compresses, regularizerFor } from './budget.ts';
import { CompressedModel } from './compressed-model.ts';
import type { FileSizer } from './file-size.ts';
import type { CompressionBudget, ModelCompressor } from './model-compressor.ts';

/** Creates the compressor for a budget. A null budget gives one that leaves the weights unchanged. */
export function createCompressor(
  layout: Layout,
  budget: CompressionBudget | null,
  sizeOf?: FileSizer,
): ModelCompressor {
  return compresses(budget) ? new CompressedModel(layout, budget, sizeOf) : identityCompressor(layout, budget);
}

function identityCompressor(layout: Layout, budget: CompressionBudget | null): ModelCompressor {
  const regularizer = regularizerFor(budget);
  const tensors = (parameters: Float32Array) => {
    // Only a search for a smaller file keeps the tensors.
    const source = budget?.loss === undefined ? parameters : parameters.slice();
    return layout.tensors.map(({ offset, size }) => source.subarray(offset, offset + size));
  };
  return {
    coder: budget?.coder,
    loss: budget?.loss,
    student: budget?.student,
    isPending: false,
    hasUntrainedCodebooks: false,
    enter: () => {},
    addNoise: () => {},
    learn: () => {},
    penalize: (gradient, weights, factor) => penalize(regularizer, gradient, weights, { layout, factor }),
    observe: async () => {},
    isDue: () => false,
    refresh: () => {},
    trim: () => {},
    isFinished: () => true,
    compress: (parameters, into) => into.set(parameters),
    stepCompression: () => ({ mask: null, codebooks: null, freezesPruned: false }),
    kept: () => null,
    trainable: () => null,
    trainableMask: () => null,
    tensors,
    prunedTensors: tensors,
  };
}
