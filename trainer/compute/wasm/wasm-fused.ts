import type { KernelFunc, TensorInfo } from '@tensorflow/tfjs-core';
import type { FusedOperation } from '../../models/layers/fused.ts';
import { elementCount } from '../../models/layers/layer.ts';
import { type KernelSet, kernels } from '../kernel-set.ts';
import { addressOf, scratchOf, type WasmBackend } from './wasm-backend.ts';
import { PACKED_ENTRIES } from './wasm-matmul.ts';

/** The forward and gradient kernels of each fused operation. */
export const fusedKernels: Partial<Record<FusedOperation, { forward: KernelFunc; gradient: KernelFunc }>> = {
  Attend: { forward: attention('attend', 1), gradient: attention('attendGradient', 2) },
  Gate: { forward: gate('gated'), gradient: gate('gatedGradient') },
  Rectify: { forward: rectification, gradient: rectificationGradient },
  NormalizeRows: normalization('normalizeRows', 'normalizeRowsGradient'),
  NormalizeColumns: normalization('normalizeColumns', 'normalizeColumnsGradient'),
};

/** @param squares Number of length x length scratch matrices that the kernel needs. */
function attention(kernel: 'attend' | 'attendGradient', squares: number): KernelFunc {
  return (args) => {
    const { places, heads, causal } = args.attrs as { places: number; heads: number; causal: boolean };
    const backend = args.backend as WasmBackend;
    const { x, dy } = args.inputs as { x: TensorInfo; dy?: TensorInfo };
    const rows = x.shape[0]!;
    const width = x.shape[1]! / 3;
    const result = backend.makeOutput([rows, dy ? 3 * width : width], 'float32');
    const scratch = scratchOf(squares * places ** 2 + PACKED_ENTRIES, backend);
    const tensors = (dy ? [x, dy, result] : [x, result]).map((each) => addressOf(each, backend));
    kernels()[kernel](...tensors, rows / places, places, heads, width / heads, Number(causal), scratch);
    return result;
  };
}

function gate(kernel: 'gated' | 'gatedGradient'): KernelFunc {
  return (args) => {
    const { linear, cubic } = args.attrs as { linear: number; cubic: number };
    const backend = args.backend as WasmBackend;
    const { x, dy } = args.inputs as { x: TensorInfo; dy?: TensorInfo };
    const result = backend.makeOutput(x.shape, 'float32');
    const tensors = (dy ? [x, dy, result] : [x, result]).map((each) => addressOf(each, backend));
    kernels()[kernel](...tensors, elementCount(x.shape), linear, cubic);
    return result;
  };
}

function normalization(
  kernel: keyof KernelSet,
  gradientKernel: keyof KernelSet,
): { forward: KernelFunc; gradient: KernelFunc } {
  type Inputs = Readonly<{ x: TensorInfo; gain?: TensorInfo; bias?: TensorInfo; dy: TensorInfo }>;
  return {
    forward: (args) => {
      const { x, gain, bias } = args.inputs as unknown as Inputs;
      const { epsilon } = args.attrs as { epsilon: number };
      const backend = args.backend as WasmBackend;
      const y = backend.makeOutput(x.shape, 'float32');
      const tensors = [x, gain, bias, y].map((each) => addressOf(each, backend));
      kernels()[kernel](...tensors, x.shape[0]!, x.shape[1]!, epsilon);
      return y;
    },
    gradient: (args) => {
      const { x, gain, bias, dy } = args.inputs as unknown as Inputs;
      const { epsilon } = args.attrs as { epsilon: number };
      const backend = args.backend as WasmBackend;
      const into = [x, gain, bias].map((each) => each && backend.makeOutput(each.shape, 'float32'));
      const tensors = [x, gain, dy, ...into].map((each) => addressOf(each, backend));
      kernels()[gradientKernel](...tensors, x.shape[0]!, x.shape[1]!, epsilon);
      return into.filter((each) => each !== undefined);
    },
  };
}

function rectification({ inputs, backend: on }: Parameters<KernelFunc>[0]): TensorInfo {
  const { x } = inputs as { x: TensorInfo };
  const backend = on as WasmBackend;
  const y = backend.makeOutput(x.shape, 'float32');
  kernels().rectified(...[x, y].map((each) => addressOf(each, backend)), elementCount(x.shape));
  return y;
}

function rectificationGradient({ inputs, backend: on }: Parameters<KernelFunc>[0]): TensorInfo {
  const { x, dy } = inputs as { x: TensorInfo; dy: TensorInfo };
  const backend = on as WasmBackend;
  const dx = backend.makeOutput(x.shape, 'float32');
  kernels().rectifiedGradient(...[x, dy, dx].map((each) => addressOf(each, backend)), elementCount(x.shape));
  return dx;
}
