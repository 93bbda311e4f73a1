import { type DataType, engine, findBackend, type Tensor, type TensorInfo, zeros } from '@tensorflow/tfjs-core';
import { WEBGPU } from './webgpu-backend.ts';

/** The part of the TensorFlow.js `WebGPUBackend` that is used here. */
interface WebGpuBackend {
  runWebGPUProgram(
    program: object,
    inputs: readonly TensorInfo[],
    dtype: DataType,
    uniforms: readonly { readonly type: 'int32'; readonly data: readonly number[] }[],
    output?: TensorInfo,
  ): TensorInfo;
}

/** A WGSL compute shader whose `fn main(index: i32)` runs once per thread. */
export interface Program {
  /** The shader's cache key. Programs with the same name must have the same code. */
  readonly name: string;
  readonly code: string;
  /** Flat input tensors, by their variable names in the shader. */
  readonly inputs: Readonly<Record<string, Tensor>>;
  /** Integers that the shader reads as `uniforms.NAME`. It must use at least one. */
  readonly settings: Readonly<Record<string, number>>;
  readonly threads: number;
  /** Workgroup size. Defaults to 64. */
  readonly groupSize?: number;
  /** Length of the `result` array. */
  readonly entries: number;
  readonly dtype?: 'int32' | 'float32';
  /** Whether `result` holds atomic integers, which are initialized to 0. */
  readonly isAtomic?: boolean;
}

/** Runs a compute shader and returns its result as a tensor. Call it inside `tidy`. */
export function run(program: Program): Tensor {
  const { name, code, inputs, settings, threads, groupSize = 64, entries, dtype = 'int32', isAtomic = false } = program;
  const described = {
    variableNames: Object.keys(inputs),
    uniforms: Object.keys(settings)
      .map((setting) => `${setting} : i32,`)
      .join(' '),
    outputShape: [entries],
    workgroupSize: [groupSize, 1, 1],
    dispatchLayout: { x: [0] },
    dispatch: [Math.ceil(threads / groupSize), 1, 1],
    shaderKey: `murmur_${name}`,
    atomic: isAtomic,
    getUserCode: () => code,
  };
  const uniforms = Object.values(settings).map((value) => ({ type: 'int32' as const, data: [value] }));
  const backend = findBackend(WEBGPU) as unknown as WebGpuBackend;
  const given = Object.values(inputs);
  if (!isAtomic) {
    return engine().makeTensorFromTensorInfo(backend.runWebGPUProgram(described, given, dtype, uniforms));
  }
  const result = zeros([entries], 'int32');
  backend.runWebGPUProgram(described, given, 'int32', uniforms, result);
  return result;
}
