import type { KernelFunc, Tensor, TensorInfo } from '@tensorflow/tfjs-core';

import { getKernel, registerKernel, tidy, unregisterKernel } from '@tensorflow/tfjs-core';

/** Scalars such as a learning rate change with every step, so only the latest stay on the device. */
const MAX_CONSTANTS = 1024;
/** A shape or a list of axes has at most this many integers. */
const MAX_RANK = 6;

interface Attribute {
  readonly name: string;
  readonly type: number;
  readonly value: unknown;
}

/** The part of tfjs-node's backend that is used here. */
export interface NodeBackend {
  readonly binding: Readonly<
    Record<`TF_${'FLOAT' | 'INT32' | `ATTR_${'TYPE' | 'FLOAT' | 'BOOL' | 'STRING' | 'SHAPE'}`}`, number>
  > & {
    createTensor(shape: readonly number[], type: number, values: Float32Array | Int32Array): number;
    deleteTensor(id: number): void;
    executeOp(
      name: string,
      attributes: readonly Attribute[],
      inputs: readonly number[],
      outputs: number,
    ): { id: number }[];
  };
  /** `values` is null once a tensor has been uploaded. */
  readonly tensorMap: {
    has(dataId: object): boolean;
    get(dataId: object): { readonly shape: readonly number[]; values: unknown; id: number };
  };
  disposeData(dataId: object, force?: boolean): boolean;
  getInputTensorIds(tensors: readonly Partial<TensorInfo>[]): number[];
  executeMultipleOutputs(
    name: string,
    attributes: readonly Attribute[],
    inputs: readonly TensorInfo[],
    outputs: number,
  ): Tensor[];
}

/** A number is a float, an array is a shape, and the name of a type is that type. */
type Attributes = Readonly<Record<string, string | number | boolean | readonly number[]>>;

/** Runs one of TensorFlow's operators. TensorFlow infers the types that its inputs determine. */
export type Execute = (
  name: string,
  inputs: readonly TensorInfo[],
  attributes?: Attributes,
  outputs?: number,
) => Tensor[];

/** Defines a kernel in terms of TensorFlow's operators. All tensors except its results are freed. */
export function kernel<Inputs extends string, Settings = object>(
  compute: (execute: Execute, inputs: Record<Inputs, Tensor>, settings: Settings) => Tensor | Tensor[],
): KernelFunc {
  return (args) =>
    tidy(() => compute(executorOf(args), args.inputs as Record<Inputs, Tensor>, args.attrs as unknown as Settings));
}

function executorOf({ backend }: Parameters<KernelFunc>[0]): Execute {
  const node = backend as NodeBackend;
  return (name, inputs, attributes = {}, outputs = 1) =>
    node.executeMultipleOutputs(
      name,
      Object.entries(attributes).map(([key, value]) => attributeOf(node, key, value)),
      inputs,
      outputs,
    );
}

function attributeOf({ binding }: NodeBackend, name: string, value: Attributes[string]): Attribute {
  if (value === 'float32' || value === 'int32')
    return { name, type: binding.TF_ATTR_TYPE, value: value === 'int32' ? binding.TF_INT32 : binding.TF_FLOAT };
  if (typeof value === 'object') return { name, type: binding.TF_ATTR_SHAPE, value };
  if (typeof value === 'string') return { name, type: binding.TF_ATTR_STRING, value };
  return { name, type: typeof value === 'number' ? binding.TF_ATTR_FLOAT : binding.TF_ATTR_BOOL, value };
}

/**
 * Uploads each scalar, shape and list of axes once, and fills uniform tensors on the device. TensorFlow.js creates all of
 * these anew in many operations and gradients, and every upload waits for all queued kernels.
 */
export function cacheConstants(backend: NodeBackend): void {
  const upload = backend.getInputTensorIds.bind(backend);
  /** The least recently used comes first. */
  const constants = new Map<string | number, number>();
  const constantOf = (shape: readonly number[], values: Float32Array | Int32Array) => {
    const { binding } = backend;
    const isFloat = values instanceof Float32Array;
    const key = isFloat ? new Int32Array(values.buffer, values.byteOffset, 1)[0]! : `${shape}:${values}`;
    const type = isFloat ? binding.TF_FLOAT : binding.TF_INT32;
    const id = constants.get(key) ?? binding.createTensor(shape, type, values.slice());
    constants.delete(key);
    constants.set(key, id);
    if (constants.size > MAX_CONSTANTS) {
      const [oldest, unused] = constants.entries().next().value!;
      constants.delete(oldest);
      binding.deleteTensor(unused);
    }
    return id;
  };
  backend.getInputTensorIds = (tensors) =>
    tensors.map((tensor) => {
      const stored = tensor.dataId && backend.tensorMap.get(tensor.dataId);
      if (stored === undefined) return upload([tensor])[0]!;
      const { shape, values } = stored;
      if (values === null) return stored.id;
      if (values instanceof Int32Array && values.length <= MAX_RANK) return constantOf(shape, values);
      if (!(values instanceof Float32Array && isUniform(values))) return upload([tensor])[0]!;
      const scalar = constantOf([], values.subarray(0, 1));
      if (shape.length === 0) return scalar;
      const sides = constantOf([shape.length], Int32Array.from(shape));
      stored.id = backend.binding.executeOp('Fill', [], [sides, scalar], 1)[0]!.id;
      stored.values = null;
      return stored.id;
    });
}

/**
 * The binding counts tensors in 32 bits, and tfjs-node never frees one whose ID has become negative. `murmur setup`
 * makes the counter wrap around to 0, but a binding from npm or from an older installation still overflows.
 */
export function freeNegativeIds(backend: NodeBackend): void {
  const dispose = backend.disposeData.bind(backend);
  backend.disposeData = (dataId, force) => {
    const stored = backend.tensorMap.has(dataId) ? backend.tensorMap.get(dataId) : null;
    const isFreed = dispose(dataId, force);
    if (isFreed && stored?.values === null && stored.id < 0) backend.binding.deleteTensor(stored.id);
    return isFreed;
  };
}

function isUniform({ buffer, byteOffset, byteLength }: Float32Array): boolean {
  const bytes = new Uint8Array(buffer, byteOffset, byteLength);
  return byteLength > 0 && Buffer.compare(bytes.subarray(4), bytes.subarray(0, -4)) === 0;
}

/** Most reshapes and casts in the gradients of TensorFlow.js change nothing, but each would be a call to TensorFlow. */
export function skipIdentities(backendName: string): void {
  const identity = getKernel('Identity', backendName).kernelFunc;
  for (const [kernelName, property] of [
    ['Reshape', 'shape'],
    ['Cast', 'dtype'],
  ] as const) {
    const stock = getKernel(kernelName, backendName).kernelFunc;
    const kernelFunc: KernelFunc = (args) =>
      String(args.attrs![property]) === String(args.inputs['x']![property]) ? identity(args) : stock(args);
    unregisterKernel(kernelName, backendName);
    registerKernel({ kernelName, backendName, kernelFunc });
  }
}
