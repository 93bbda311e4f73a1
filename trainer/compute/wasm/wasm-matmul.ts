import {
  Add,
  Elu,
  type KernelFunc,
  LeakyRelu,
  type NamedAttrMap,
  type NamedTensorInfoMap,
  Prelu,
  Relu,
  Relu6,
  Sigmoid,
  type TensorInfo,
} from '@tensorflow/tfjs-core';
import { kernels } from '../kernel-set.ts';
import { addressOf, registeredKernel, scratchOf, type WasmBackend } from './wasm-backend.ts';

/**
 * Scratch size for packing the operands of a matrix product: a 256 x 1,024 block of one operand, and up to 16 rows of
 * the other.
 */
export const PACKED_ENTRIES = 256 * (1024 + 16);

/** Batched matrix multiplication. Operands with different batch shapes fall back to `stock`. */
export function batchedProduct(stock: KernelFunc): KernelFunc {
  return (args) => {
    const { a, b } = args.inputs as { a: TensorInfo; b: TensorInfo };
    const { transposeA, transposeB } = args.attrs as { transposeA: boolean; transposeB: boolean };
    const batch = a.shape.slice(0, -2);
    if (batch.join() !== b.shape.slice(0, -2).join() || a.dtype !== 'float32' || b.dtype !== 'float32') {
      return stock(args);
    }
    return product(a, b, { transposeA, transposeB }, args.backend as WasmBackend);
  };
}

/** Matrix multiplication with a fused bias and activation. */
export const fusedProduct: KernelFunc = (args) => {
  const { a, b, bias, preluActivationWeights } = args.inputs as Partial<Record<string, TensorInfo>> & Operands;
  const { transposeA, transposeB, activation, leakyreluAlpha } = args.attrs as unknown as Transposes & Activation;
  const backend = args.backend as WasmBackend;
  const columns = b.shape.at(transposeB ? -2 : -1)!;
  const fusedBias = bias?.shape.length === 1 && bias.shape[0] === columns ? bias : undefined;
  const relu = activation === 'relu' && (!bias || fusedBias !== undefined);
  const linear = product(a, b, { transposeA, transposeB, bias: fusedBias, relu }, backend);
  const biased = bias && !fusedBias ? applyKernel(Add, { a: linear, b: bias }, {}, backend) : linear;
  if (activation === 'linear' || relu) return biased;
  const attrs = { alpha: leakyreluAlpha ?? 0 };
  return applyKernel(activations[activation], { x: biased, alpha: preluActivationWeights }, attrs, backend);
};

/** Kernel names for activations that are applied after the product. */
const activations = {
  relu: Relu,
  relu6: Relu6,
  elu: Elu,
  sigmoid: Sigmoid,
  leakyrelu: LeakyRelu,
  prelu: Prelu,
} as const;

/** Runs a kernel and then disposes its first input. */
function applyKernel(
  kernelName: string,
  inputs: Readonly<Record<string, TensorInfo | undefined>>,
  attrs: NamedAttrMap,
  backend: WasmBackend,
): TensorInfo {
  const result = registeredKernel(kernelName).kernelFunc({ inputs: inputs as NamedTensorInfoMap, attrs, backend });
  backend.disposeData(Object.values(inputs)[0]!.dataId);
  return result as TensorInfo;
}

/** Orthogonalizes a matrix with the Newton-Schulz iteration, for the Muon optimizer. */
export const orthogonalization: KernelFunc = ({ inputs, attrs, backend: given }) => {
  const { x } = inputs as { x: TensorInfo };
  const { rounds, polynomial } = attrs as { rounds: number; polynomial: readonly [number, number, number] };
  const backend = given as WasmBackend;
  const [rows, columns] = x.shape as [number, number];
  const y = backend.makeOutput(x.shape, 'float32');
  const scratch = scratchOf(4 * Math.min(rows, columns) ** 2 + PACKED_ENTRIES, backend);
  const [from, into] = [x, y].map((each) => addressOf(each, backend)) as [number, number];
  kernels().orthogonalize(from, into, rows, columns, rounds, ...polynomial, scratch);
  return y;
};

interface Operands {
  readonly a: TensorInfo;
  readonly b: TensorInfo;
}
interface Transposes {
  readonly transposeA: boolean;
  readonly transposeB: boolean;
}
interface Activation {
  readonly activation: keyof typeof activations | 'linear';
  readonly leakyreluAlpha?: number;
}
interface ProductOptions extends Transposes {
  readonly bias?: TensorInfo | undefined;
  readonly relu?: boolean;
}

function product(
  a: TensorInfo,
  b: TensorInfo,
  { transposeA, transposeB, bias, relu = false }: ProductOptions,
  backend: WasmBackend,
): TensorInfo {
  const [rows, inner] = lastTwo(a, transposeA);
  const columns = lastTwo(b, transposeB)[1];
  const batch = a.shape.slice(0, -2);
  const result = backend.makeOutput([...batch, rows, columns], 'float32');
  const scratch = scratchOf(PACKED_ENTRIES, backend);
  const [left, right, into] = [a, b, result].map((each) => addressOf(each, backend)) as [number, number, number];
  const [aRow, aColumn] = transposeA ? [1, rows] : [inner, 1];
  const [bRow, bColumn] = transposeB ? [1, inner] : [columns, 1];
  const count = batch.reduce((product, side) => product * side, 1);
  const shared = [addressOf(bias, backend), Number(relu), scratch] as const;
  for (let i = 0; i < count; i++) {
    const at = left + 4 * i * rows * inner;
    const bt = right + 4 * i * inner * columns;
    const ct = into + 4 * i * rows * columns;
    kernels().multiply(at, aRow, aColumn, bt, bRow, bColumn, ct, rows, columns, inner, ...shared);
  }
  return result;
}

function lastTwo({ shape }: TensorInfo, transpose: boolean): [number, number] {
  const [rows, columns] = shape.slice(-2) as [number, number];
  return transpose ? [columns, rows] : [rows, columns];
}
