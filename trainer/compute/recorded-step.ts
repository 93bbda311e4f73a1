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

/** A tensor in a recording. Its data is identified by number, and other tensors may view it in other shapes. */
interface View extends Pick<TensorInfo, 'shape' | 'dtype'> {
  readonly number: number;
}

/** The data IDs during a replay, by number. */
type Data = object[];

/** A recorded kernel call. */
interface Call {
  readonly kernelFunc: KernelFunc;
  readonly inputs: readonly (View & { readonly name: string })[];
  /** Whether the kernel takes its inputs as an array instead of by name. */
  readonly isList: boolean;
  readonly attrs: Arguments['attrs'];
  readonly outputs: readonly number[];
  /** Data that can be freed after this call. */
  readonly ends: number[];
}

/**
 * A trace of the kernel calls in one training step or forward pass. Replaying it skips the bookkeeping of TensorFlow.js,
 * which costs as much as small kernels do. A trace is valid for all minibatches of one size, unless a layer is random.
 */
export class Recording {
  readonly #backend: RecordedBackend;
  readonly #calls: Call[] = [];
  /** Numbers by data ID. */
  readonly #numbers = new WeakMap<object, number>();
  /** The data that is the same in every step, by number. */
  readonly #constants = new Map<number, object>();
  #count = 0;
  #given: readonly number[] = [];
  /** In a training step: the outputs, their gradient, and the number of calls in the forward pass. */
  #outputs: View | null = null;
  #errors: number | null = null;
  #forward = 0;
  #results: readonly View[] = [];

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
    this.#outputs = this.#viewOf(outputs);
    this.#forward = this.#calls.length;
  }

  /** Registers the gradient of the outputs, from which the backward pass starts. */
  setOutputGradient(errors: TensorInfo): void {
    this.#errors = this.#register(errors);
  }

  /** Registers the result tensors and finishes the recording. */
  results(tensors: readonly TensorInfo[]): void {
    this.#results = tensors.map((tensor) => this.#viewOf(tensor));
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
    const data: Data = [];
    for (const [number, dataId] of this.#constants) data[number] = dataId;
    for (const [index, number] of this.#given.entries()) data[number] = given[index]!.dataId;
    this.#run(0, this.#forward, data);
    if (this.#outputs !== null) data[this.#errors!] = errorsOf!(tensorOf(this.#outputs, data)).dataId;
    this.#run(this.#forward, this.#calls.length, data);
    for (const [index, result] of this.#results.entries()) take(tensorOf(result, data), index);
    for (const number of this.#lasting()) if (!this.#constants.has(number)) this.#backend.disposeData(data[number]!);
  }

  /** Replays a forward pass that has one result, and returns a copy of its values. `given` is as in `replay`. */
  replayForward(given: readonly TensorInfo[]): Float32Array {
    let values = new Float32Array(0);
    this.replay(given, (result) => {
      values = this.#backend.typedArrayFromHeap(result).slice();
    });
    return values;
  }

  /** Frees the constant tensors. */
  dispose(): void {
    for (const dataId of this.#constants.values()) this.#backend.disposeData(dataId);
  }

  called(kernelFunc: KernelFunc, { inputs, attrs }: Arguments, outputs: TensorInfo | TensorInfo[]): void {
    const given = Object.entries(inputs).filter((entry): entry is [string, TensorInfo] => Boolean(entry[1]));
    const made = [outputs].flat();
    // A call that only views its input, such as a reshape, is not replayed.
    if (made.every(({ dataId }) => given.some(([, input]) => input.dataId === dataId))) return;
    // Nor is a call on constants. Its outputs become constants when they are first used.
    if (given.length > 0 && given.every(([, tensor]) => this.#isConstant(tensor))) return;
    this.#calls.push({
      kernelFunc,
      inputs: given.map(([name, tensor]) => ({ name, ...this.#viewOf(tensor) })),
      isList: Array.isArray(inputs),
      attrs,
      outputs: made.map((tensor) => this.#register(tensor)),
      ends: [],
    });
  }

  #run(from: number, to: number, data: Data): void {
    for (let position = from; position < to; position++) {
      const { kernelFunc, inputs, isList, attrs, outputs, ends } = this.#calls[position]!;
      const given: Record<string, TensorInfo> = isList ? ([] as unknown as Record<string, TensorInfo>) : {};
      for (const input of inputs) given[input.name] = tensorOf(input, data);
      const made = kernelFunc({ inputs: given, attrs, backend: this.#backend } as unknown as Arguments);
      if (Array.isArray(made)) for (let i = 0; i < made.length; i++) data[outputs[i]!] = made[i]!.dataId;
      else data[outputs[0]!] = made.dataId;
      for (const number of ends) this.#backend.disposeData(data[number]!);
    }
  }

  /** Assigns a number to a reference to data. If the data is already known, lookups still return its first number. */
  #register({ dataId }: TensorInfo): number {
    if (!this.#numbers.has(dataId)) this.#numbers.set(dataId, this.#count);
    return this.#count++;
  }

  #isConstant({ dataId }: TensorInfo): boolean {
    const known = this.#numbers.get(dataId);
    return known === undefined || this.#constants.has(known);
  }

  /** A tensor that is neither an input nor a recorded call's output is treated as a constant. */
  #viewOf(tensor: TensorInfo): View {
    const { dataId, shape, dtype } = tensor;
    if (!this.#numbers.has(dataId)) {
      this.#constants.set(this.#register(tensor), dataId);
      this.#backend.incRef(dataId);
    }
    return { number: this.#numbers.get(dataId)!, shape: [...shape], dtype };
  }

  /** Returns the numbers of the data that the caller of a replay reads. */
  #wanted(): Set<number> {
    return new Set([...this.#results, ...(this.#outputs ? [this.#outputs] : [])].map(({ number }) => number));
  }

  /** Returns the numbers of the data that lives until a replay ends. */
  #lasting(): Set<number> {
    const numbers = this.#wanted();
    for (const number of this.#given) numbers.add(number);
    return this.#errors === null ? numbers : numbers.add(this.#errors);
  }

  /** Removes calls whose outputs are unused, and records the last use of all data. */
  #dropUnused(): void {
    const wanted = this.#wanted();
    const ended = new Set([...this.#lasting(), ...this.#constants.keys()]);
    for (let position = this.#calls.length - 1; position >= 0; position--) {
      const call = this.#calls[position]!;
      if (!call.outputs.some((number) => wanted.has(number))) {
        this.#calls.splice(position, 1);
        if (position < this.#forward) this.#forward--;
        continue;
      }
      for (const number of [...call.outputs, ...call.inputs.map(({ number }) => number)]) {
        wanted.add(number);
        if (ended.has(number)) continue;
        ended.add(number);
        call.ends.push(number);
      }
    }
  }
}

function tensorOf({ number, shape, dtype }: View, data: Data): TensorInfo {
  return { dataId: data[number]!, shape, dtype };
}
