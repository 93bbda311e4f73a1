import * as core from '@tensorflow/tfjs-core';
import { keep, type Tensor, tensor1d, tidy, valueAndGrads } from '@tensorflow/tfjs-core';
// TensorFlow.js' core has no gradients in Node until this is loaded.
import '@tensorflow/tfjs-layers';
import type { Minibatch } from '../data/dataset.ts';
import { entriesOf } from '../models/layers/layer.ts';
import { type Layout, learns } from '../models/layout.ts';
import { type ModelSpec, modelSpecOf } from '../models/model-spec.ts';
import { MurmurError } from '../support/errors.ts';
import type { MetricName, Scores } from '../tasks/metrics.ts';
import { withSoftTargets } from '../tasks/soft-targets.ts';
import type { Task } from '../tasks/task.ts';
import { taskOf } from '../tasks/tasks.ts';
import { type ProbeRequest, selectBackend, type Trial } from './backend-selection.ts';
import { chooseBackend, onBackend } from './backends.ts';
import {
  type BackendName,
  backendNames,
  type Compute,
  computesInThreads,
  type Differentiate,
  type LayerInputs,
} from './compute.ts';
import { HostGradient } from './host-gradient.ts';
import { locateBuild } from './native-builds.ts';
import { NoGpu } from './native-tensorflow.ts';
import { inputsOf, runNetwork, variablesOf } from './run-network.ts';
import { runTrialStep } from './trial-step.ts';
import { locateWebGpu, NoAdapter, openGpu } from './webgpu/adapter.ts';

/** Samples evaluated at once: enough to keep the backend busy, few enough that wide layers fit into memory. */
export const EVALUATION_PIECE = 512;
/** Entries of all those samples at a layer, 64 MiB: of samples with wide layers fewer are taken at once. */
const PIECE_ENTRIES = 2 ** 24;

/** Only training draws by chance. */
const NO_SEED = () => 0;

export interface ComputeInit {
  readonly topology: unknown;
  /** What it is trained for; classification where left out. */
  readonly task?: Task | undefined;
  /** The one to insist on; null takes the best one that passes a trial step. */
  readonly backend: BackendName | null;
  /** Where `murmur setup tensorflow` puts the native backends, if they are wanted from there. */
  readonly tensorflowFolder?: string | undefined;
  /** Called with one line for each backend that is skipped because it failed its trial step. Defaults to printing on standard error. */
  readonly onFallback?: (message: string) => void;
  /** Tries a third-party library in another process, where a crash does no harm. By default it is tried in this one. */
  readonly probe?: (request: ProbeRequest) => Promise<Trial>;
}

/** Gets a model ready on a backend. Throws `CONFIG_INVALID`, `BACKEND_UNAVAILABLE`. */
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
  return new TensorFlowCompute(backend, spec, init.task ?? taskOf());
}

function printFallback(message: string): void {
  process.stderr.write(`murmur: ${message}\n`);
}

/** Backends on third-party native libraries go to `probe`, and only if they are installed. */
async function tryBackend(request: ProbeRequest, probe: NonNullable<ComputeInit['probe']>): Promise<Trial> {
  const { backend, tensorflowFolder: folder } = request;
  if (computesInThreads(backend)) return tryModel(request);
  const isInstalled = backend === 'webgpu' ? locateWebGpu(folder) !== null : hasTensorFlow(backend, folder);
  return isInstalled ? probe(request) : { outcome: 'absent' };
}

/** The build for GPUs can also serve as `tensorflow`. */
function hasTensorFlow(backend: BackendName, folder: string | null): boolean {
  if (locateBuild('tensorflow-gpu', folder).length > 0) return true;
  return backend === 'tensorflow' && locateBuild('tensorflow', folder).length > 0;
}

/** Starts a backend in this process and runs one training step of a model on it. Throws if either fails. */
export async function tryModel({ backend, topology, tensorflowFolder: folder }: ProbeRequest): Promise<Trial> {
  try {
    if (backend === 'webgpu') await openGpu(folder, false);
    await chooseBackend(backend, folder);
  } catch (error) {
    // The native kernels are optional: they are missing wherever the package was installed without a compiler.
    if (error instanceof NoGpu || error instanceof NoAdapter || backend === 'native') return { outcome: 'absent' };
    throw error;
  }
  const spec = modelSpecOf(topology);
  const compute = new TensorFlowCompute(backend, spec, taskOf({ name: 'regression' }));
  try {
    await runTrialStep(compute, spec);
  } finally {
    compute.dispose();
  }
  return { outcome: 'passed' };
}

/** A network whose variables are made of the given parameters at each call. */
class TensorFlowCompute implements Compute {
  readonly backend: BackendName;
  readonly layout: Layout;
  readonly #spec: ModelSpec;
  readonly #task: Task;
  /** Places in the layout of what is differentiated. */
  readonly #learning: readonly number[];
  readonly #piece: number;
  readonly #host: HostGradient;

  constructor(backend: BackendName, spec: ModelSpec, task: Task) {
    this.backend = backend;
    this.layout = spec.layout;
    this.#spec = spec;
    this.#task = task;
    this.#host = new HostGradient(spec, task);
    this.#learning = [...spec.layout.tensors.keys()].filter((place) => learns(spec.layout.tensors[place]!));
    const widest = spec.nodes.reduce((most, { outputShape }) => Math.max(most, entriesOf(outputShape)), 1);
    this.#piece = Math.max(1, Math.min(EVALUATION_PIECE, Math.floor(PIECE_ENTRIES / widest)));
  }

  async gradient(parameters: Float32Array, batch: Minibatch, into: Float32Array): Promise<number> {
    this.#check(parameters, batch);
    this.#checkLength('gradient', into.length, this.layout.size);
    if (!readsLate(this.backend)) {
      return onBackend(this.backend, () => this.#host.take(parameters, batch, into));
    }
    const [loss, ...gradients] = await onBackend(this.backend, () =>
      tidy(() => this.differentiate(variablesOf(this.#spec, parameters), batch)),
    );
    for (const [index, place] of this.#learning.entries()) {
      into.set(await taken(gradients[index]!), this.layout.tensors[place]!.offset);
    }
    return (await taken(loss))[0]!;
  }

  readonly differentiate: Differentiate = (variables, batch) => {
    const inputs = inputsOf(this.#spec, batch, 0, batch.count);
    const targets = tensor1d(batch.targets);
    const { seed = 0 } = batch;
    const lossOf = () =>
      withSoftTargets(this.#task, batch).lossOn(
        core,
        runNetwork(this.#spec, inputs, variables, { mode: 'train', seed: () => seed }),
        targets,
      ) as core.Scalar;
    const { value, grads } = valueAndGrads(lossOf)(this.#learning.map((place) => variables[place]!));
    return [value, ...grads];
  };

  async loss(parameters: Float32Array, batch: Minibatch): Promise<number> {
    return (await this.evaluate(parameters, batch)).loss;
  }

  async evaluate(parameters: Float32Array, samples: Minibatch, losses?: Float32Array): Promise<Scores> {
    this.#check(parameters, samples);
    const { metrics } = this.#task;
    const sums: Partial<Record<MetricName, number>> = {};
    const size = samples.targets.length / samples.count;
    await this.#forward(parameters, samples, (outputs, from, to) => {
      const targets = samples.targets.subarray(from * size, to * size);
      const scores = this.#task.scores(outputs, targets);
      for (const metric of metrics) sums[metric] = (sums[metric] ?? 0) + scores[metric]!;
      losses?.set(lossOfEach(this.#task, outputs, targets, to - from), from);
    });
    for (const metric of metrics) sums[metric]! /= samples.targets.length;
    return sums as Scores;
  }

  async outputs(parameters: Float32Array, samples: Pick<Minibatch, 'count' | 'inputs'>): Promise<Float32Array> {
    this.#checkInputs(parameters, samples);
    const size = entriesOf(this.#spec.outputShape);
    const all = new Float32Array(samples.count * size);
    await this.#forward(parameters, samples, (outputs, from) => all.set(outputs, from * size));
    return all;
  }

  async layerInputs(
    tensor: number,
    parameters: Float32Array,
    samples: Pick<Minibatch, 'count' | 'inputs'>,
  ): Promise<LayerInputs> {
    this.#checkInputs(parameters, samples);
    const { nodes, inputShape } = this.#spec;
    const at = nodes.findIndex(({ variables }) => variables.includes(tensor));
    const shape = nodes[nodes[at]!.inputs[0]!]?.outputShape ?? inputShape;
    const values = new Float32Array(samples.count * entriesOf(shape));
    await this.#inPieces(parameters, samples, (variables, from, to) => {
      let given: Tensor | null = null;
      const passing = (place: number, [first]: readonly Tensor[]) => {
        if (place === at) given = keep(core.clone(first!));
      };
      const run = { mode: 'infer', seed: NO_SEED, passing } as const;
      runNetwork(this.#spec, inputsOf(this.#spec, samples, from, to), variables, run);
      return async () => values.set(await taken(given!), from * entriesOf(shape));
    });
    return { count: samples.count, shape, values };
  }

  async measure(parameters: Float32Array, samples: Pick<Minibatch, 'count' | 'inputs'>): Promise<void> {
    const statistics = this.layout.tensors.filter(({ role }) => role === 'statistic');
    if (statistics.length === 0) return;
    this.#checkInputs(parameters, samples);
    for (const { offset, size } of statistics) parameters.fill(0, offset, offset + size);
    // The mean over the pieces, as large as their samples are many: what a piece has is what a large minibatch has in training.
    await this.#inPieces(parameters, samples, (variables, from, to) => {
      const found: { place: number; value: Tensor }[] = [];
      const measured = (place: number, value: Tensor) => found.push({ place, value: keep(value) });
      runNetwork(this.#spec, inputsOf(this.#spec, samples, from, to), variables, {
        mode: 'measure',
        seed: NO_SEED,
        measured,
      });
      return async () => {
        for (const { place, value } of found) {
          const { offset } = this.layout.tensors[place]!;
          (await taken(value)).forEach((each, i) => {
            parameters[offset + i]! += (each * (to - from)) / samples.count;
          });
        }
      };
    });
  }

  dispose(): void {
    this.#host.dispose();
  }

  /** Hands the outputs over, piece by piece. */
  async #forward(
    parameters: Float32Array,
    samples: Pick<Minibatch, 'count' | 'inputs'>,
    take: (outputs: Float32Array, from: number, to: number) => void,
  ): Promise<void> {
    await this.#inPieces(parameters, samples, (variables, from, to) => {
      const inputs = inputsOf(this.#spec, samples, from, to);
      const outputs = keep(runNetwork(this.#spec, inputs, variables, { mode: 'infer', seed: NO_SEED }));
      return async () => take(await taken(outputs), from, to);
    });
  }

  /** Has samples dealt with in pieces that fit into memory: computed on the backend first, and then read. */
  async #inPieces(
    parameters: Float32Array,
    { count }: Pick<Minibatch, 'count'>,
    compute: (variables: readonly Tensor[], from: number, to: number) => () => Promise<void>,
  ): Promise<void> {
    const variables = await onBackend(this.backend, () => variablesOf(this.#spec, parameters));
    try {
      for (let from = 0; from < count; from += this.#piece) {
        const to = Math.min(from + this.#piece, count);
        let read = async () => {};
        await onBackend(this.backend, () => {
          tidy(() => {
            read = compute(variables, from, to);
          });
        });
        await read();
      }
    } finally {
      for (const variable of variables) variable.dispose();
    }
  }

  #check(parameters: Float32Array, batch: Minibatch): void {
    this.#checkInputs(parameters, batch);
    const { count, targets } = batch;
    if (targets.length === 0 || targets.length % count !== 0) this.#checkLength('batch.targets', targets.length, count);
    const misfit = this.#task.misfit(batch.targets, batch.count * entriesOf(this.#spec.outputShape));
    if (misfit !== null) throw refusal('batch.targets', misfit.problem, misfit.hint);
  }

  #checkInputs(parameters: Float32Array, { count, inputs }: Pick<Minibatch, 'count' | 'inputs'>): void {
    this.#checkLength('parameters', parameters.length, this.layout.size);
    if (count < 1) throw refusal('batch.count', `is ${count}`, 'give at least one sample');
    this.#checkLength('batch.inputs', inputs.length, count * entriesOf(this.#spec.inputShape));
  }

  #checkLength(field: string, actual: number, expected: number): void {
    if (actual === expected) return;
    throw refusal(field, `${actual} entries`, `give ${expected}, which this model takes`);
  }
}

/** Whether what is computed cannot be read before the next turn of the event loop. */
function readsLate(name: BackendName): boolean {
  return name === 'webgpu';
}

/** A kept tensor's entries, without which it goes. */
async function taken(of: Tensor): Promise<Float32Array> {
  const entries = await of.data<'float32'>();
  of.dispose();
  return entries;
}

function lossOfEach(task: Task, outputs: Float32Array, targets: Float32Array, count: number): Float32Array {
  const [width, size] = [outputs.length / count, targets.length / count];
  return Float32Array.from({ length: count }, (_, i) => {
    const of = (values: Float32Array, each: number) => values.subarray(i * each, (i + 1) * each);
    return task.scores(of(outputs, width), of(targets, size)).loss / size;
  });
}

function refusal(field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}
