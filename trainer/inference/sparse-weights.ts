import type { StoredTensor } from '../../src/compression/coded-tensor.ts';
import { type SparseMatrix, sparseMatrixOf } from '../../src/kernels/sparse-matrix.ts';
import { MAX_IMAGE_ENTRIES, MAX_SPARSE_WEIGHTS } from '../../src/kernels/sparse-product.ts';
import { elementCount } from '../models/layers/layer.ts';
import { isReparameterized } from '../models/layers/reparameterized-weights.ts';
import type { ModelNode, ModelSpec } from '../models/model-spec.ts';

/*
 * The costs of the sparse product, in multiply-adds of the dense one. They are measured with a margin, and fixed, so that
 * a model gives the same results in every run.
 */
/** The cost of a weight if a sample has many rows, as an image or a text does. */
const WEIGHT_COST = 3;
/** The cost of a weight if a sample has few rows. A single row has to gather its inputs one by one. */
const GATHERED_WEIGHT_COST = 4;
const MANY_ROWS = 16;
/** The cost of laying out an input by feature, or an output by row. */
const TRANSPOSE_COST = 12;
/** The cost of locating one pixel of a window. */
const PIXEL_COST = 64;
/** Winograd's algorithm makes dense convolutions with these windows and no strides this much faster. */
const WINOGRAD_GAINS: Readonly<Record<string, number>> = { '3,3': 1.8, '5,5': 2.5 };

/**
 * Returns the sparse form of each weight matrix whose product is faster in that form, by layout index.
 *
 * @param slowdown how many times slower than usual the sparse kernel is, compared with the dense one
 */
export function sparseWeightsOf(
  spec: ModelSpec,
  tensors: readonly StoredTensor[],
  slowdown: number,
): Map<number, SparseMatrix> {
  const matrices = new Map<number, SparseMatrix>();
  for (const node of spec.nodes) {
    for (const index of productWeightsOf(node, spec)) {
      const { shape, size } = spec.layout.tensors[index]!;
      const outputs = shape.at(-1)!;
      const tensor = tensors[index]!;
      const weights =
        tensor instanceof Float32Array ? { entries: tensor } : { entries: tensor.codes, codebook: tensor.codebook };
      const most = maxWeightsOf(node, shape, slowdown);
      const matrix = most < 0 ? null : sparseMatrixOf({ inputs: size / outputs, outputs, ...weights }, most);
      if (matrix !== null) matrices.set(index, matrix);
    }
  }
  return matrices;
}

/** Returns the tensors that a layer uses only as the weights of a matrix product or an ordinary convolution. */
function productWeightsOf({ className, config, variables }: ModelNode, { layout }: ModelSpec): readonly number[] {
  if (isReparameterized(config)) return [];
  const kernels = variables.filter((index) => layout.tensors[index]!.role === 'kernel');
  if (className === 'Dense' || className === 'Conv2D') return kernels.slice(0, 1);
  if (className === 'SeparableConv2D') return kernels.slice(1);
  return className === 'MultiHeadAttention' ? kernels : [];
}

/** Returns the number of weights up to which the sparse product is faster. It is negative if it never is. */
function maxWeightsOf(
  { config, inputShapes, outputShape }: ModelNode,
  shape: readonly number[],
  slowdown: number,
): number {
  const outputs = shape.at(-1)!;
  const inputs = elementCount(shape) / outputs;
  const isConvolution = shape.length > 2;
  const positions = elementCount(outputShape.slice(0, -1));
  // A separable convolution passes on its depthwise outputs, which may outnumber its inputs.
  const imageEntries = Math.max(elementCount(inputShapes[0]!), positions * shape.at(-2)!) + positions * outputs;
  if ((isConvolution ? imageEntries : inputs + outputs) > MAX_IMAGE_ENTRIES) return -1;
  const pixels = elementCount(shape.slice(0, -2));
  const gain = String(config['strides']) === '1,1' ? (WINOGRAD_GAINS[String(shape.slice(0, -2))] ?? 1) : 1;
  const denseCost = (inputs * outputs) / gain / slowdown;
  const layoutCost = TRANSPOSE_COST * (inputs + outputs) + PIXEL_COST * pixels;
  const weightCost = positions >= MANY_ROWS ? WEIGHT_COST : GATHERED_WEIGHT_COST;
  return Math.min(MAX_SPARSE_WEIGHTS, (denseCost - layoutCost) / weightCost);
}
