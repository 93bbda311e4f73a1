/** Kernels that are written in TensorFlow's own operators, whose intermediate results TensorFlow.js never sees. */

import type { KernelFunc, Tensor, TensorInfo } from '@tensorflow/tfjs-core';
import type { Attribute, Handle, NodeBackend } from './tensorflow-binding.ts';
import type { TensorHandles } from './tensorflow-handles.ts';

/** A number is a float32 scalar. */
type Operand = TensorInfo | Handle | number;
/** A number is a float, an array is a shape, and the name of a type is that type. */
type Attributes = Readonly<Record<string, string | number | boolean | readonly number[]>>;

export type Kernel<Inputs extends string = string, Settings = never> = (
  tf: Operators,
  inputs: Record<Inputs, Tensor>,
  settings: Settings,
) => Handle | Tensor | (Handle | Tensor)[];

/** Names a kernel's inputs and settings for the type checker. */
export function kernel<Inputs extends string, Settings = object>(compute: Kernel<Inputs, Settings>): Kernel {
  return compute;
}

export function kernelFunctionOf(backend: NodeBackend, handles: TensorHandles, compute: Kernel): KernelFunc {
  return ({ inputs, attrs }) => {
    const tf = new Operators(backend, handles);
    try {
      const results = compute(tf, inputs as Record<string, Tensor>, attrs as never);
      return Array.isArray(results) ? results.map((each) => tf.output(each)) : tf.output(results);
    } finally {
      tf.dispose();
    }
  };
}

/** Runs the operators of one call of a kernel. A result is freed by the first operator that reads it, unless it is held. */
export class Operators {
  readonly #backend: NodeBackend;
  readonly #handles: TensorHandles;
  /** The results that have not been freed, and whether each is held. */
  readonly #live = new Map<Operand, boolean>();

  constructor(backend: NodeBackend, handles: TensorHandles) {
    this.#backend = backend;
    this.#handles = handles;
  }

  /** Runs an operator. TensorFlow infers the types that its inputs determine. */
  op(name: string, operands: readonly Operand[], attributes?: Attributes): Handle {
    return this.opWith(1, name, operands, attributes)[0]!;
  }

  /** Like `op`, for an operator with any number of results. */
  opWith(count: number, name: string, operands: readonly Operand[], attributes: Attributes = {}): Handle[] {
    const given = Object.entries(attributes).map(([key, value]) => attributeOf(this.#backend, key, value));
    const ids = operands.map((operand) => this.#idOf(operand));
    const results = this.#backend.binding.executeOp(name, given, ids, count);
    for (const result of results) this.#live.set(result, false);
    for (const operand of operands) if (this.#live.get(operand) === false) this.#free(operand as Handle);
    return results;
  }

  reshape(x: Operand, shape: readonly number[]): Handle {
    return this.op('Reshape', [x, this.integers(shape)]);
  }

  /** Returns an int32 scalar or vector. */
  integers(values: number | readonly number[]): Handle {
    const shape = typeof values === 'number' ? [] : [values.length];
    return {
      id: this.#handles.constant(shape, Int32Array.from(typeof values === 'number' ? [values] : values)),
      shape,
    };
  }

  /** Returns an int64 scalar. */
  int64(value: number): Handle {
    return { id: this.#handles.int64(value), shape: [] };
  }

  /** Keeps a result until the kernel ends. */
  hold(result: Handle): Handle {
    this.#live.set(result, true);
    return result;
  }

  /** Undoes `hold`. */
  release(result: Handle): Handle {
    this.#live.set(result, false);
    return result;
  }

  /** Hands a result, or one of the kernel's inputs, to TensorFlow.js. */
  output(result: Handle | Tensor): TensorInfo {
    if ('dataId' in result) return this.#handles.view(result, result.shape);
    this.#live.delete(result);
    return this.#backend.createOutputTensor(result);
  }

  dispose(): void {
    for (const result of this.#live.keys()) this.#free(result as Handle);
  }

  #idOf(operand: Operand): number {
    if (typeof operand === 'number') return this.#handles.constant([], Float32Array.of(operand));
    return 'dataId' in operand ? this.#handles.idOf(operand) : operand.id;
  }

  #free(result: Handle): void {
    this.#live.delete(result);
    this.#backend.binding.deleteTensor(result.id);
  }
}

function attributeOf({ binding }: NodeBackend, name: string, value: Attributes[string]): Attribute {
  if (value === 'float32' || value === 'int32')
    return { name, type: binding.TF_ATTR_TYPE, value: value === 'int32' ? binding.TF_INT32 : binding.TF_FLOAT };
  if (typeof value === 'object') return { name, type: binding.TF_ATTR_SHAPE, value };
  if (typeof value === 'string') return { name, type: binding.TF_ATTR_STRING, value };
  return { name, type: typeof value === 'number' ? binding.TF_ATTR_FLOAT : binding.TF_ATTR_BOOL, value };
}
