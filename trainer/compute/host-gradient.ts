import {
  backend,
  customGrad,
  scalar,
  type Tensor,
  type TensorInfo,
  tensor,
  tidy,
  valueAndGrads,
} from '@tensorflow/tfjs-core';
import { isTrainable } from '../../src/config/variable-layout.ts';
import { addScaled } from '../../src/kernels/elementwise.ts';
import type { Minibatch } from '../data/dataset.ts';
import type { ModelSpec } from '../models/model-spec.ts';
import { withSoftTargets } from '../tasks/soft-targets.ts';
import type { Task } from '../tasks/task.ts';
import { forwardPass, inputsOf, variablesOf } from './forward-pass.ts';
import { Recording } from './recorded-step.ts';
import { type WasmBackend, written } from './wasm/wasm-backend.ts';

/** Maximum number of batch sizes for which a recorded step is cached. */
const MAX_RECORDINGS = 4;

/**
 * Computes gradients on backends whose tensors can be read synchronously. The loss and its gradient are computed in
 * JavaScript, because for so few values a dozen kernel launches would cost more than the arithmetic.
 */
export class HostGradient {
  readonly #spec: ModelSpec;
  readonly #task: Task;
  /** Layout indices of the trainable tensors. */
  readonly #trainable: readonly number[];
  /** Recorded steps by batch size. Null means that the step is random (dropout) and cannot be replayed. */
  readonly #recordings = new Map<number, Recording | null>();

  constructor(spec: ModelSpec, task: Task) {
    this.#spec = spec;
    this.#task = task;
    this.#trainable = [...spec.layout.tensors.keys()].filter((index) => isTrainable(spec.layout.tensors[index]!));
  }

  /** Writes the gradient of a batch, given in parts, to `into`, and returns the loss. Call it inside `onBackend`. */
  take(parameters: Float32Array, parts: readonly Minibatch[], into: Float32Array): number {
    if (parts.length === 1) return this.#takeOne(parameters, parts[0]!, into);
    const samples = parts.reduce((sum, { count }) => sum + count, 0);
    const gradient = new Float32Array(into.length);
    let loss = 0;
    into.fill(0);
    for (const part of parts) {
      loss += (this.#takeOne(parameters, part, gradient) * part.count) / samples;
      addScaled(into, gradient, part.count / samples);
    }
    return loss;
  }

  #takeOne(parameters: Float32Array, batch: Minibatch, into: Float32Array): number {
    const on = backend() as unknown as Partial<WasmBackend>;
    // Tensors that are not trainable have a zero gradient.
    if (this.#trainable.length < this.#spec.layout.tensors.length) into.fill(0);
    const recording = this.#recordings.get(batch.count);
    if (recording) return this.#replay(recording, on as WasmBackend, parameters, batch, into);
    const isNew = recording === undefined && on.typedArrayFromHeap !== undefined;
    return tidy(() => this.#differentiate(isNew ? (on as WasmBackend) : null, parameters, batch, into));
  }

  dispose(): void {
    for (const recording of this.#recordings.values()) recording?.dispose();
    this.#recordings.clear();
  }

  /** @param recordedOn The backend on which to record the step, or null to skip recording. */
  #differentiate(
    recordedOn: WasmBackend | null,
    parameters: Float32Array,
    batch: Minibatch,
    into: Float32Array,
  ): number {
    const recording = recordedOn && new Recording(recordedOn);
    const inputs = inputsOf(this.#spec, batch, 0, batch.count);
    const variables = variablesOf(this.#spec, parameters);
    let loss = 0;
    let isRandom = false;
    const seed = () => {
      isRandom = true;
      return batch.seed ?? 0;
    };
    const lossOf = customGrad((given) => {
      const outputs = given as Tensor;
      const gradient = new Float32Array(outputs.size);
      loss = withSoftTargets(this.#task, batch).loss(outputs.dataSync<'float32'>(), batch.targets, gradient);
      recording?.reachedOutputs(outputs);
      const gradFunc = () => {
        const errors = tensor(gradient, outputs.shape);
        recording?.setOutputGradient(errors);
        return errors;
      };
      return { value: scalar(loss), gradFunc };
    });
    const forward = () => lossOf(forwardPass(this.#spec, inputs, variables, { mode: 'train', seed }));
    const take = () => valueAndGrads(forward)(this.#trainable.map((index) => variables[index]!)).grads;
    const gradients = recording === null ? take() : recording.during([inputs, ...variables], take);
    for (const [index, gradient] of gradients.entries()) this.#put(gradient, index, into);
    if (recording !== null) {
      recording.results(gradients);
      this.#cache(batch.count, isRandom ? null : recording);
    }
    return loss;
  }

  #replay(
    recording: Recording,
    on: WasmBackend,
    parameters: Float32Array,
    batch: Minibatch,
    into: Float32Array,
  ): number {
    let loss = 0;
    const { inputShape, layout } = this.#spec;
    const given = [
      written(batch.inputs, [batch.count, ...inputShape], on),
      ...layout.tensors.map(({ offset, size, shape }) =>
        written(parameters.subarray(offset, offset + size), shape, on),
      ),
    ];
    const errorsOf = (outputs: TensorInfo) => {
      const gradient = new Float32Array(outputs.shape.reduce((product, side) => product * side, 1));
      loss = withSoftTargets(this.#task, batch).loss(on.typedArrayFromHeap(outputs), batch.targets, gradient);
      return written(gradient, outputs.shape, on);
    };
    recording.replay(given, (gradient, index) => this.#put(gradient, index, into), errorsOf);
    return loss;
  }

  #put(gradient: TensorInfo, index: number, into: Float32Array): void {
    const on = backend() as unknown as Partial<WasmBackend>;
    const { offset } = this.#spec.layout.tensors[this.#trainable[index]!]!;
    // Read directly from the WebAssembly heap if possible, which saves a copy.
    into.set(on.typedArrayFromHeap?.(gradient) ?? (gradient as Tensor).dataSync<'float32'>(), offset);
  }

  #cache(count: number, recording: Recording | null): void {
    if (this.#recordings.size >= MAX_RECORDINGS) this.dispose();
    this.#recordings.set(count, recording);
  }
}
