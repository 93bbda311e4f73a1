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
import type { Minibatch } from '../data/dataset.ts';
import { learns } from '../models/layout.ts';
import type { ModelSpec } from '../models/model-spec.ts';
import { withSoftTargets } from '../tasks/soft-targets.ts';
import type { Task } from '../tasks/task.ts';
import { Recording } from './recorded-step.ts';
import { inputsOf, runNetwork, variablesOf } from './run-network.ts';
import type { WasmBackend } from './wasm-backend.ts';

/** Sizes of minibatches whose steps are remembered. */
const REMEMBERED = 4;

/**
 * The gradient of a network whose tensors can be read at once. The loss and its gradient are taken here rather than on the backend: on so few
 * numbers a dozen kernels cost more than the work.
 */
export class HostGradient {
  readonly #spec: ModelSpec;
  readonly #task: Task;
  /** Places in the layout of what is differentiated. */
  readonly #learning: readonly number[];
  /** By the size of the minibatch; null where steps differ. */
  readonly #recordings = new Map<number, Recording | null>();

  constructor(spec: ModelSpec, task: Task) {
    this.#spec = spec;
    this.#task = task;
    this.#learning = [...spec.layout.tensors.keys()].filter((place) => learns(spec.layout.tensors[place]!));
  }

  /** Writes it over `into` and returns the loss. To be called on the backend. */
  take(parameters: Float32Array, batch: Minibatch, into: Float32Array): number {
    const on = backend() as unknown as Partial<WasmBackend>;
    // What rests has none.
    if (this.#learning.length < this.#spec.layout.tensors.length) into.fill(0);
    const recording = this.#recordings.get(batch.count);
    if (recording) return this.#replay(recording, on as WasmBackend, parameters, batch, into);
    const isNew = recording === undefined && on.typedArrayFromHeap !== undefined;
    return tidy(() => this.#differentiate(isNew ? (on as WasmBackend) : null, parameters, batch, into));
  }

  dispose(): void {
    for (const recording of this.#recordings.values()) recording?.dispose();
    this.#recordings.clear();
  }

  /** @param recordedOn where the step is to be remembered */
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
    let isDrawn = false;
    const seed = () => {
      isDrawn = true;
      return batch.seed ?? 0;
    };
    const lossOf = customGrad((given) => {
      const outputs = given as Tensor;
      const gradient = new Float32Array(outputs.size);
      loss = withSoftTargets(this.#task, batch).loss(outputs.dataSync<'float32'>(), batch.targets, gradient);
      recording?.reachedOutputs(outputs);
      const gradFunc = () => {
        const errors = tensor(gradient, outputs.shape);
        recording?.gotErrors(errors);
        return errors;
      };
      return { value: scalar(loss), gradFunc };
    });
    const forward = () => lossOf(runNetwork(this.#spec, inputs, variables, { mode: 'train', seed }));
    const take = () => valueAndGrads(forward)(this.#learning.map((place) => variables[place]!)).grads;
    const gradients = recording === null ? take() : recording.during([inputs, ...variables], take);
    for (const [index, gradient] of gradients.entries()) this.#put(gradient, index, into);
    if (recording !== null) {
      recording.results(gradients);
      this.#remember(batch.count, isDrawn ? null : recording);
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
    const written = (values: Float32Array, shape: readonly number[]): TensorInfo => ({
      dataId: on.write(values, shape, 'float32'),
      shape: shape as number[],
      dtype: 'float32',
    });
    const given = [
      written(batch.inputs, [batch.count, ...inputShape]),
      ...layout.tensors.map(({ offset, size, shape }) => written(parameters.subarray(offset, offset + size), shape)),
    ];
    const errorsOf = (outputs: TensorInfo) => {
      const gradient = new Float32Array(outputs.shape.reduce((product, side) => product * side, 1));
      loss = withSoftTargets(this.#task, batch).loss(on.typedArrayFromHeap(outputs), batch.targets, gradient);
      return written(gradient, outputs.shape);
    };
    recording.replay(given, errorsOf, (gradient, index) => this.#put(gradient, index, into));
    return loss;
  }

  #put(gradient: TensorInfo, index: number, into: Float32Array): void {
    const on = backend() as unknown as Partial<WasmBackend>;
    const { offset } = this.#spec.layout.tensors[this.#learning[index]!]!;
    // Where they lie in memory that can be seen, they are not copied twice.
    into.set(on.typedArrayFromHeap?.(gradient) ?? (gradient as Tensor).dataSync<'float32'>(), offset);
  }

  #remember(count: number, recording: Recording | null): void {
    if (this.#recordings.size >= REMEMBERED) this.dispose();
    this.#recordings.set(count, recording);
  }
}
