import type { Graph, Value } from '../graph.ts';
import { activate } from './activation.ts';
import { always, type Conversion } from './conversion.ts';
import { effectiveKernel } from './reparameterized-weights.ts';

export const dense: Conversion = {
  takesPrefix: always,
  convert([x], call) {
    const { graph, weights, inputShape, outputShape } = call;
    const { bias, lora_kernel_a: down, lora_kernel_b: up } = weights;
    const base = effectiveKernel(call, [inputShape.at(-1)!, outputShape.at(-1)!]);
    // Merging an adapter here, and not in the file, keeps a quantized base quantized.
    const kernel = down === undefined ? base : graph.op('Add', [base, graph.op('MatMul', [down, up])]);
    const isMatrix = inputShape.length === 1;
    return activate(isMatrix ? graph.op('Gemm', [x, kernel, bias]) : affine(graph, x!, kernel, bias), call);
  },
};

/** Returns `x @ kernel + bias`, for an `x` of any rank. */
export function affine(graph: Graph, x: Value, kernel: Value, bias: Value | undefined): Value {
  const product = graph.op('MatMul', [x, kernel]);
  return bias === undefined ? product : graph.op('Add', [product, bias]);
}
