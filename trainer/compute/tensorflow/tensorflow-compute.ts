import * as core from '@tensorflow/tfjs-core';
import { keep, type Tensor, tensor1d, tidy } from '@tensorflow/tfjs-core';
import { type BackendName, backendNames } from '../../../src/config/backends.ts';
import { sumOf } from '../../../src/kernels/matrices.ts';
import { configError } from '../../../src/support/errors.ts';
import type { Warning } from '../../../src/support/warnings.ts';
import {
  type Compute,
  computesInThreads,
  type Differentiate,
  hasDeviceMemory,
  isGpu,
  type LayerInputs,
} from '../compute.ts';
import { DeviceGradient } from '../device-gradient.ts';
import { isInstalled } from '../installed-backends.ts';
import { largestTensorOf, maxMicroBatchSize, requireDeviceMemory } from '../memory-needs.ts';
import { microBatches } from '../micro-batches.ts';
// In Node, tfjs-core has no gradients until they are registered by this import.
import '@tensorflow/tfjs-layers';
import type { MetricName, Scores } from '../../../src/config/metrics.ts';
import { isMeasured, isTrainable, type Layout } from '../../../src/config/variable-layout.ts';
import type { BatchInputs, Minibatch } from '../../data/dataset.ts';
import { elementCount } from '../../models/layers/layer.ts';
import { type ModelSpec, modelSpecOf } from '../../models/model-spec.ts';
import type { Task } from '../../tasks/task.ts';
import { taskOf } from '../../tasks/tasks.ts';
import { type ProbeRequest, selectBackend, type Trial } from '../backend-selection.ts';
import { chooseBackend, OUT_OF_MEMORY, onBackend } from '../backends.ts';
import { type ForwardOptions, forwardPass, inputsOf, variablesOf } from '../forward-pass.ts';
import { HostGradient } from '../host-gradient.ts';
import { runTrialStep } from '../trial-step.ts';
import { NoAdapter, openGpu } from '../webgpu/adapter.ts';
import { NoGpu } from './native-tensorflow.ts';

/** Batch size for evaluation: large enough to keep the backend busy, and small enough to fit wide layers in memory. */
export const EVALUATION_BATCH_SIZE = 512;
/** Maximum activations or attention scores per layer in an evaluation batch (64 MiB). Models with wide layers use smaller batches. */
const MAX_CHUNK_ENTRIES = 2 ** 24;

/** No layer is random outside of training. */
const INFERENCE = { mode: 'infer', seed: () => 0 } as const;

export interface ComputeInit {
  readonly topology: unknown;
  /** The training objective. Defaults to classification. */
  readonly task?: Task | undefined;
  /** The backend to use. Null selects the best one that passes a trial step. */
  readonly backend: BackendName | null;
  /** The most samples in one pass. The gradients of a larger batch are accumulated. Defaults to as many as fit. */
  readonly microBatchSize?: number;
  /** Called when the device has run out of memory, with the new limit of a pass. Defaults to printing a warning. */
  readonly onSplit?: (samples: number) => void;
  /** The directory in which `murmur setup` installs native backends. If omitted, it is not searched. */
  readonly tensorflowFolder?: string | undefined;
  /** Called for each backend that is skipped because its trial step failed. Defaults to printing to standard error. */
  readonly onFallback?: (message: string) => void;
  /** Tests a third-party backend in a child process, where a crash is harmless. Defaults to testing in this process. */
  readonly probe?: (request: ProbeRequest) => Promise<Trial>;
}

/** Prepares a model on a backend. Throws CONFIG_INVALID or BACKEND_UNAVAILABLE. */
export async function createCompute(init: ComputeInit): Promise<Compute> {
  const spec = modelSpecOf(init.topology);
  const { tensorflowFolder = null, onFallback = printFallback, probe = tryModel } = init;
  let { backend } = init;
  if (backend === null) {
    const selection = await selectBackend(backendNames, (name) =>
      tryBackend({ backend: name, topology: spec.topology, tensorflowFolder }, probe),
    );
    for (const message of selection.fallbacks) onFallback(message);
    backend = selection.backend;
  }
  await chooseBackend(backend, tensorflowFolder);
  return new TensorFlowCompute(backend, spec, init.task ?? taskOf(), init);
}

export function splitWarning(samples: number): Warning {
  const effect = `batches are now split into parts of at most ${samples} samples, which is slower and changes batch norm`;
  return {
    code: 'DEVICE_MEMORY_LOW',
    message: `the device ran out of memory, so ${effect}; run fewer processes on it`,
  };
}

function printFallback(message: string): void {
  process.stderr.write(`murmur: ${message}\n`);
}

/** Tests a backend. Those based on third-party native libraries are passed to `probe` if they are installed. */
async function tryBackend(request: ProbeRequest, probe: NonNullable<ComputeInit['probe']>): Promise<Trial> {
  const { backend, tensorflowFolder: folder } = request;
  if (computesInThreads(backend)) return tryModel(request);
  return isInstalled(backend, folder) ? probe(request) : { outcome: 'absent' };
}

/** Starts a backend in this process and runs one training step of a model on it. Throws if either fails. */
export async function tryModel({ backend, topology, tensorflowFolder: folder }: ProbeRequest): Promise<Trial> {
  try {
    if (backend === 'webgpu') await openGpu(folder, false);
    await chooseBackend(backend, folder);
  } catch (error) {
    // The native kernels are optional. They are missing if the package was installed without a compiler.
    if (backend === 'native') return { outcome: 'absent' };
    if (error instanceof NoGpu || error instanceof NoAdapter) return { outcome: 'no device' };
    throw error;
  }
  const spec = modelSpecOf(topology);
  // Running out of memory would leave WebAssembly unusable.
  if (computesInThreads(backend)) requireDeviceMemory(backend, spec);
  const compute = new TensorFlowCompute(backend, spec, taskOf({ name: 'regression' }));
  try {
    await runTrialStep(compute, spec);
  } finally {
    compute.dispose();
  }
  return { outcome: 'passed' };
}

/** The TensorFlow.js implementation of `Compute`. It creates its variables from the given parameters on every call. */
class TensorFlowCompute implements Compute {
  readonly backend: BackendName;
  readonly layout: Layout;
  readonly #spec: ModelSpec;
  readonly #task: Task;
  /** Layout indices of the trainable tensors. */
  readonly #trainable: readonly number[];
  readonly #onSplit: (samples: number) => void;
  readonly #host: HostGradient;
  readonly #device: DeviceGradient;
  /** The most samples in one forward and backward pass. */
  #microBatchSize: number;
  /** The most samples in one pass of an evaluation. */
  #chunkSize: number;

  constructor(
    backend: BackendName,
    spec: ModelSpec,
    task: Task,
    { microBatchSize, onSplit }: Pick<ComputeInit, 'microBatchSize' | 'onSplit'> = {},
  ) {
    this.backend = backend;
    this.layout = spec.layout;
    this.#spec = spec;
    this.#task = task;
    this.#microBatchSize = microBatchSize ?? maxMicroBatchSize(backend, spec);
    this.#onSplit = onSplit ?? ((samples) => printFallback(splitWarning(samples).message));
    this.#host = new HostGradient(spec, task);
    this.#device = new DeviceGradient(spec, task);
    this.#trainable = [...spec.layout.tensors.keys()].filter((place) => isTrainable(spec.layout.tensors[place]!));
    const fitting = Math.floor(MAX_CHUNK_ENTRIES / largestTensorOf(backend, spec));
    this.#chunkSize = Math.max(1, Math.min(EVALUATION_BATCH_SIZE, fitting));
  }

  async gradient(parameters: Float32Array, batch: Minibatch, into: Float32Array): Promise<number> {
    this.#check(parameters, batch);
    this.#checkLength('gradient', into.length, this.layout.size);
    if (!hasDeviceMemory(this.backend)) {
      return onBackend(this.backend, () =>
        this.#host.take(parameters, microBatches(batch, this.#microBatchSize), into),
      );
    }
    // Tensors that are not trainable have a zero gradient.
    if (this.#trainable.length < this.layout.tensors.length) into.fill(0);
    const [loss, ...gradients] = await onBackend(this.backend, () =>
      tidy(() => this.differentiate(variablesOf(this.#spec, parameters), batch)),
    );
    for (const [index, place] of this.#trainable.entries()) {
      into.set(await readAndDispose(gradients[index]!), this.layout.tensors[place]!.offset);
    }
    return (await readAndDispose(loss))[0]!;
  }

  readonly differentiate: Differentiate = (variables, batch) => {
    this.#checkTargets(batch);
    for (;;) {
      const parts = microBatches(batch, this.#microBatchSize);
      try {
        return tidy(() => this.#device.take(variables, parts));
      } catch (error) {
        // Other processes may use the device too.
        const { count } = parts.at(-1)!;
        if (count === 1 || !OUT_OF_MEMORY.test(String(error))) throw error;
        this.#microBatchSize = Math.ceil(count / 2);
        this.#onSplit(this.#microBatchSize);
      }
    }
  };

  async loss(parameters: Float32Array, batch: Minibatch): Promise<number> {
    if (!isGpu(this.backend)) return (await this.evaluate(parameters, batch)).loss;
    // Reduce on the device, so that only a scalar is read back instead of all logits.
    this.#check(parameters, batch);
    const size = batch.targets.length / batch.count;
    let loss = 0;
    await this.#inChunks(parameters, batch, (forward, from, to) => {
      const mean = keep(this.#task.lossOn(core, forward(), tensor1d(batch.targets.slice(from * size, to * size))));
      return async () => {
        loss += ((await readAndDispose(mean))[0]! * (to - from)) / batch.count;
      };
    });
    return loss;
  }

  async evaluate(parameters: Float32Array, samples: Minibatch, losses?: Float32Array): Promise<Scores> {
    this.#check(parameters, samples);
    if (hasDeviceMemory(this.backend) && this.#task.scoresOn) return this.#scoreOnDevice(parameters, samples, losses);
    const { metrics } = this.#task;
    const sums: Partial<Record<MetricName, number>> = {};
    const size = samples.targets.length / samples.count;
    await this.#forward(parameters, samples, (outputs, from, to) => {
      const targets = samples.targets.subarray(from * size, to * size);
      const scores = this.#task.scores(outputs, targets);
      for (const metric of metrics) sums[metric] = (sums[metric] ?? 0) + scores[metric]!;
      losses?.set(perSampleLosses(this.#task, outputs, targets, to - from), from);
    });
    for (const metric of metrics) sums[metric]! /= samples.targets.length;
    return sums as Scores;
  }

  async outputs(parameters: Float32Array, samples: BatchInputs): Promise<Float32Array> {
    this.#checkInputs(parameters, samples);
    const size = elementCount(this.#spec.outputShape);
    const all = new Float32Array(samples.count * size);
    await this.#forward(parameters, samples, (outputs, from) => all.set(outputs, from * size));
    return all;
  }

  async layerInputs(tensor: number, parameters: Float32Array, samples: BatchInputs): Promise<LayerInputs> {
    this.#checkInputs(parameters, samples);
    const { nodes } = this.#spec;
    const at = nodes.findIndex(({ variables }) => variables.includes(tensor));
    const shape = nodes[at]!.inputShapes[0]!;
    const values = new Float32Array(samples.count * elementCount(shape));
    await this.#inChunks(parameters, samples, (forward, from) => {
      let given: Tensor | null = null;
      const onInputs = (place: number, [first]: readonly Tensor[]) => {
        if (place === at) given = keep(core.clone(first!));
      };
      forward({ onInputs });
      return async () => values.set(await readAndDispose(given!), from * elementCount(shape));
    });
    return { count: samples.count, shape, values };
  }

  async measure(parameters: Float32Array, samples: BatchInputs): Promise<void> {
    const statistics = this.layout.tensors.filter(isMeasured);
    if (statistics.length === 0) return;
    this.#checkInputs(parameters, samples);
    for (const { offset, size } of statistics) parameters.fill(0, offset, offset + size);
    // Average the statistics of all chunks, weighted by size. Each chunk acts like a large training batch.
    await this.#inChunks(parameters, samples, (forward, from, to) => {
      const found: { place: number; value: Tensor }[] = [];
      const measured = (place: number, value: Tensor) => found.push({ place, value: keep(value) });
      forward({ mode: 'measure', measured });
      return async () => {
        for (const { place, value } of found) {
          const { offset } = this.layout.tensors[place]!;
          (await readAndDispose(value)).forEach((each, i) => {
            parameters[offset + i]! += (each * (to - from)) / samples.count;
          });
        }
      };
    });
  }

  dispose(): void {
    this.#host.dispose();
    this.#device.dispose();
  }

  /** Like `evaluate`, but it reads two values per target instead of all logits. */
  async #scoreOnDevice(parameters: Float32Array, samples: Minibatch, losses?: Float32Array): Promise<Scores> {
    const { length } = samples.targets;
    const size = length / samples.count;
    let [loss, correct] = [0, 0];
    await this.#inChunks(parameters, samples, (forward, from, to) => {
      const outputs = forward();
      const scores = keep(this.#task.scoresOn!(core, outputs, tensor1d(samples.targets.slice(from * size, to * size))));
      return async () => {
        const values = await readAndDispose(scores);
        loss += sumOf(values.subarray(0, values.length / 2));
        correct += sumOf(values.subarray(values.length / 2));
        for (let k = 0; losses !== undefined && k < to - from; k++)
          losses[from + k] = sumOf(values.subarray(k * size, (k + 1) * size)) / size;
      };
    });
    return { loss: loss / length, accuracy: correct / length, error: (length - correct) / length };
  }

  /** Runs inference in chunks and passes each chunk's outputs to `take`. */
  async #forward(
    parameters: Float32Array,
    samples: BatchInputs,
    take: (outputs: Float32Array, from: number, to: number) => void,
  ): Promise<void> {
    await this.#inChunks(parameters, samples, (forward, from, to) => {
      const outputs = keep(forward());
      return async () => take(await readAndDispose(outputs), from, to);
    });
  }

  /** Processes samples in chunks that fit in memory. `compute` runs on the backend and returns a read-back function. */
  async #inChunks(
    parameters: Float32Array,
    samples: BatchInputs,
    compute: (forward: (options?: Partial<ForwardOptions>) => Tensor, from: number, to: number) => () => Promise<void>,
  ): Promise<void> {
    const variables = await onBackend(this.backend, () => variablesOf(this.#spec, parameters));
    try {
      for (let from = 0; from < samples.count;) {
        const to = Math.min(from + this.#chunkSize, samples.count);
        const forward = (options?: Partial<ForwardOptions>) =>
          forwardPass(this.#spec, inputsOf(this.#spec, samples, from, to), variables, { ...INFERENCE, ...options });
        let read = null as (() => Promise<void>) | null;
        await onBackend(this.backend, () => {
          try {
            tidy(() => {
              read = compute(forward, from, to);
            });
          } catch (error) {
            if (to - from === 1 || !OUT_OF_MEMORY.test(String(error))) throw error;
            this.#chunkSize = Math.ceil((to - from) / 2);
          }
        });
        if (read === null) continue;
        await read();
        from = to;
      }
    } finally {
      for (const variable of variables) variable.dispose();
    }
  }

  #check(parameters: Float32Array, batch: Minibatch): void {
    this.#checkInputs(parameters, batch);
    this.#checkTargets(batch);
  }

  #checkTargets(batch: Minibatch): void {
    const { count, targets } = batch;
    if (targets.length === 0 || targets.length % count !== 0) this.#checkLength('batch.targets', targets.length, count);
    const misfit = this.#task.checkTargets(batch.targets, batch.count * elementCount(this.#spec.outputShape));
    if (misfit !== null) throw configError('batch.targets', misfit.problem, misfit.hint);
  }

  #checkInputs(parameters: Float32Array, { count, inputs }: BatchInputs): void {
    this.#checkLength('parameters', parameters.length, this.layout.size);
    if (count < 1) throw configError('batch.count', `is ${count}`, 'pass at least one sample');
    this.#checkLength('batch.inputs', inputs.length, count * elementCount(this.#spec.inputShape));
  }

  #checkLength(field: string, actual: number, expected: number): void {
    if (actual === expected) return;
    throw configError(field, `has ${actual} entries`, `this model expects ${expected}`);
  }
}

/** Reads a tensor's values and disposes it. */
async function readAndDispose(of: Tensor): Promise<Float32Array> {
  const entries = await of.data<'float32'>();
  of.dispose();
  return entries;
}

function perSampleLosses(task: Task, outputs: Float32Array, targets: Float32Array, count: number): Float32Array {
  const width = outputs.length / count;
  const size = targets.length / count;
  return Float32Array.from({ length: count }, (_, i) => {
    const row = (values: Float32Array, length: number) => values.subarray(i * length, (i + 1) * length);
    return task.scores(row(outputs, width), row(targets, size)).loss / size;
  });
}
