/** The parts of tfjs-node's backend and of its native binding that are used here. */

import type { Tensor, TensorInfo } from '@tensorflow/tfjs-core';

export interface Attribute {
  readonly name: string;
  readonly type: number;
  readonly value: unknown;
}

/** A tensor inside TensorFlow. */
export interface Handle {
  readonly id: number;
  readonly shape: readonly number[];
}

/** The data of tensors. `values` is null once it has been uploaded, and only then is `id` valid. */
export interface StoredTensor {
  readonly shape: readonly number[];
  values: unknown;
  id: number;
}

export interface NodeBackend {
  binding: Readonly<
    Record<`TF_${'FLOAT' | 'INT32' | 'INT64' | `ATTR_${'TYPE' | 'FLOAT' | 'BOOL' | 'STRING' | 'SHAPE'}`}`, number>
  > & {
    createTensor(shape: readonly number[], type: number, values: Float32Array | Int32Array): number;
    deleteTensor(id: number): void;
    tensorDataSync(id: number): Float32Array | Int32Array;
    executeOp(name: string, attributes: readonly Attribute[], inputs: readonly number[], outputs: number): Handle[];
  };
  readonly tensorMap: { has(dataId: object): boolean; get(dataId: object): StoredTensor };
  incRef(dataId: object): void;
  disposeData(dataId: object, force?: boolean): boolean;
  getInputTensorIds(tensors: readonly Partial<TensorInfo>[]): number[];
  createOutputTensor(handle: Handle): Tensor;
}

export function isNodeBackend(backend: object | null): backend is NodeBackend {
  return backend !== null && 'binding' in backend;
}
