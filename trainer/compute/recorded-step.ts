import {
  getKernelsForBackend,
  type KernelFunc,
  registerKernel,
  type TensorInfo,
  unregisterKernel,
} from '@tensorflow/tfjs-core';
import { WASM, type WasmBackend } from './wasm/wasm-backend.ts';

type Arguments = Parameters<KernelFunc>[0];

/**
 * The recording in progress is kept on the backend. Two copies of this package may share one TensorFlow.js, and a step
 * that one of them records may then call the kernels of the other.
 */
const RECORDING = Symbol.for('murmuration.recording');
type RecordedBackend = WasmBackend & { [RECORDING]?: Recording | undefined };

/** Wraps every `wasm` kernel so that its calls can be recorded. Call it once, after all kernels are registered. */
export function watchKernels(): void {
  for (const kernel of getKernelsForBackend(WASM)) {
    const { kernelName, kernelFunc } = kernel;
    const watched: KernelFunc = (args) => {
      const backend = args.backend as RecordedBackend;
      const recording = backend[RECORDING];
      if (recording === undefined) return kernelFunc(args);
      // Do not record the kernels that this kernel calls internally.
      backend[RECORDING] = undefined;
      try {
        const outputs = kernelFunc(args);
        recording.called(kernelFunc, args, outputs);
        return outputs;
      } finally {
        backend[RECORDING] = recording;
      }
    };
    unregisterKernel(kernelName, WASM);
    registerKernel({ ...kernel, kernelFunc: watched });
  }
}

/** A recorded kernel call. Tensors are identified by number. */
interface Call {
  readonly kernelFunc: KernelFunc;
  readonly inputs: readonly (readonly [name: string, tensor: number])[];
  /** Whether the kernel takes its inputs as an array instead of by name. */
  readonly isList: boolean;
  readonly attrs: Arguments['attrs'];
  readonly outputs: readonly number[];
  /** Tensors that can be freed after this call. */
  readonly ends: number[];
}

/**
 * A trace of the kernel calls in one training step or forward pass. Replaying it skips the bookkeeping of TensorFlow.js,
 * which costs as much as small kernels do. A trace is valid for all minibatches of one size, unless a layer is random.
 */
export class Recording {
  readonly #backend: RecordedBackend;
  readonly #calls: Call[] = [];
  /** Tensor numbers by data ID and shape. */
  readonly #numbers = new WeakMap<object, Map<string, number>>();
  /** Tensors that are the same in every step, by number. */
  readonly #constants = new Map<number, TensorInfo>();
  #count = 0;
  #given: readonly number[] = [];
  /** In a training step: the outputs, their gradient, and the number of calls in the forward pass. */
  #outputs: number | null = null;
  #errors: number | null = null;
  #forward = -1;
  #results: readonly number[] = [];

  constructor(backend: WasmBackend) {
    this.#backend = backend;
  }

  /** Runs `work` and records its kernel calls. `given` lists the tensors that change from step to step. */
  during<T>(given: readonly TensorInfo[], work: () => T): T {
    this.#given = given.map((tensor) => this.#register(tensor));
    this.#backend[RECORDING] = this;
    try {
      return work();
    } finally {
      this.#backend[RECORDING] = undefined;
    }
  }

  /** Marks the end of the forward pass. The gradient of these outputs is computed outside the recording. */
  reachedOutputs(outputs: TensorInfo): void {
    this.#outputs = this.#numberOf(outputs);
    this.#forward = this.#calls.length;
  }

  /** Registers the gradient of the outputs, from which the backward pass starts. */
  setOutputGradient(errors: TensorInfo): void {
    this.#errors = this.#register(errors);
  }

  /** Registers the result tensors and finishes the recording. */
  results(tensors: readonly TensorInfo[]): void {
    this.#results = tensors.map((tensor) => this.#numberOf(tensor));
    this.#dropUnused();
  }

  /**
   * Replays the recorded step.
   *
   * @param given New values for the tensors passed to `during`. They are disposed afterward.
   * @param take Called with each result.
   * @param errorsOf In a training step, returns the gradient of the loss with respect to the outputs.
   */
  replay(
    given: readonly TensorInfo[],
    take: (result: TensorInfo, index: number) => void,
    errorsOf?: (outputs: TensorInfo) => TensorInfo,
  ): void {
    const tensors: TensorInfo[] = [];
    for (const [number, tensor] of this.#constants) tensors[number] = tensor;
    for (const [index, number] of this.#given.entries()) tensors[number] = given[index]!;
    for (const [position, call] of this.#calls.entries()) {
      if (position === this.#forward) tensors[this.#errors!] = errorsOf!(tensors[this.#outputs!]!);
      this.#call(call, tensors);
    }
    for (const [index, number] of this.#results.entries()) take(tensors[number]!, index);
    for (const number of new Set([...this.#given, ...this.#results, this.#outputs, this.#errors])) {
      if (number !== null && !this.#constants.has(number)) this.#backend.disposeData(tensors[number]!.dataId);
    }
  }

  /** Frees the constant tensors. */
  dispose(): void {
    for (const { dataId } of this.#constants.values()) this.#backend.disposeData(dataId);
  }

  called(kernelFunc: KernelFunc, { inputs, attrs }: Arguments, outputs: TensorInfo | TensorInfo[]): void {
    const given = Object.entries(inputs).filter((entry): entry is [string, TensorInfo] => Boolean(entry[1]));
    // A call on constants is not replayed. Its outputs become constants when they are first used.
    if (given.length > 0 && given.every(([, tensor]) => this.#isConstant(tensor))) return;
    this.#calls.push({
      kernelFunc,
      inputs: given.map(([name, tensor]) => [name, this.#numberOf(tensor)] as const),
      isList: Array.isArray(inputs),
      attrs,
      outputs: [outputs].flat().map((tensor) => this.#register(tensor)),
      ends: [],
    });
  }

  #call({ kernelFunc, inputs, isList, attrs, outputs, ends }: Call, tensors: TensorInfo[]): void {
    const given: Record<string, TensorInfo> = isList ? ([] as unknown as Record<string, TensorInfo>) : {};
    for (const [name, number] of inputs) given[name] = tensors[number]!;
    const made = kernelFunc({ inputs: given, attrs, backend: this.#backend } as unknown as Arguments);
    if (Array.isArray(made)) for (let i = 0; i < made.length; i++) tensors[outputs[i]!] = made[i]!;
    else tensors[outputs[0]!] = made;
    for (const number of ends) this.#backend.disposeData(tensors[number]!.dataId);
  }

  /**
   * Assigns a number to a new tensor. If it aliases an earlier tensor of the same shape, lookups still return the
   * earlier tensor's number.
   */
  #register({ dataId, shape }: TensorInfo): number {
    const shapes = this.#numbers.get(dataId) ?? new Map<string, number>();
    this.#numbers.set(dataId, shapes);
    if (!shapes.has(shape.join())) shapes.set(shape.join(), this.#count);
    return this.#count++;
  }

  #isConstant({ dataId, shape }: TensorInfo): boolean {
    const known = this.#numbers.get(dataId)?.get(shape.join());
    return known === undefined || this.#constants.has(known);
  }

  /** Returns a tensor's number. A tensor that is neither an input nor a kernel's output is treated as a constant. */
  #numberOf(tensor: TensorInfo): number {
    const known = this.#numbers.get(tensor.dataId)?.get(tensor.shape.join());
    if (known !== undefined) return known;
    const number = this.#register(tensor);
    const { dataId, shape, dtype } = tensor;
    this.#constants.set(number, { dataId, shape: [...shape], dtype });
    this.#backend.incRef(dataId);
    return number;
  }

  /** Removes calls whose outputs are unused, and records the last use of each tensor. */
  #dropUnused(): void {
    const kept = new Set([...this.#given, ...this.#results, this.#outputs, this.#errors, ...this.#constants.keys()]);
    const wanted = new Set([...this.#results, this.#outputs]);
    const ended = new Set(kept);
    for (let position = this.#calls.length - 1; position >= 0; position--) {
      const call = this.#calls[position]!;
      if (!call.outputs.some((number) => wanted.has(number))) {
        this.#calls.splice(position, 1);
        if (position < this.#forward) this.#forward--;
        continue;
      }
      for (const number of [...call.outputs, ...call.inputs.map(([, number]) => number)]) {
        wanted.add(number);
        if (ended.has(number)) continue;
        ended.add(number);
        call.ends.push(number);
      }
    }
  }
}
