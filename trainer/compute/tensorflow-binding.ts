import type { KernelFunc, Tensor, TensorInfo } from '@tensorflow/tfjs-core';

import { getKernel, registerKernel, unregisterKernel } from '@tensorflow/tfjs-core';

/** Scalars such as a learning rate change with every step, so only the latest stay on the device. */
const MAX_CACHED_SCALARS = 1024;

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
  readonly tensorMap: { get(dataId: object): { readonly shape: readonly number[]; values: unknown; id: number } };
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

export function executorOf({ backend }: Parameters<KernelFunc>[0]): Execute {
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
 * Uploads each scalar once, and fills uniform tensors on the device. TensorFlow.js creates both anew in many operations and
 * gradients, and every upload waits for all queued kernels.
 */
export function cacheConstants(backend: NodeBackend): void {
  const upload = backend.getInputTensorIds.bind(backend);
  /** By their bits, with the least recently used first. */
  const scalars = new Map<number, number>();
  const scalarOf = (values: Float32Array) => {
    const { binding } = backend;
    const bits = new Int32Array(values.buffer, values.byteOffset, 1)[0]!;
    const id = scalars.get(bits) ?? binding.createTensor([], binding.TF_FLOAT, values.slice(0, 1));
    scalars.delete(bits);
    scalars.set(bits, id);
    if (scalars.size > MAX_CACHED_SCALARS) {
      const [oldest, unused] = scalars.entries().next().value!;
      scalars.delete(oldest);
      binding.deleteTensor(unused);
    }
    return id;
  };
  backend.getInputTensorIds = (tensors) =>
    tensors.map((tensor) => {
      const stored = tensor.dataId && backend.tensorMap.get(tensor.dataId);
      if (stored?.values === null) return stored.id;
      if (!(stored?.values instanceof Float32Array && isUniform(stored.values))) return upload([tensor])[0]!;
      const { binding } = backend;
      const scalar = scalarOf(stored.values);
      if (stored.shape.length === 0) return scalar;
      const shape = binding.createTensor([stored.shape.length], binding.TF_INT32, Int32Array.from(stored.shape));
      stored.id = binding.executeOp('Fill', [], [shape, scalar], 1)[0]!.id;
      stored.values = null;
      binding.deleteTensor(shape);
      return stored.id;
    });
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
