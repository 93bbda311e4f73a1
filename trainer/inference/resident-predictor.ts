import { availableParallelism } from 'node:os';
import * as core from '@tensorflow/tfjs-core';
import { restoreTensors, type StoredTensor } from '../../src/compression/coded-tensor.ts';
import type { Scores } from '../../src/config/metrics.ts';
import type { TensorSlot } from '../../src/config/variable-layout.ts';
import { denseWeightsOf } from '../../src/kernels/sparse-matrix.ts';
import { isNative } from '../../src/kernels/workspace.ts';
import { onBackend } from '../compute/backends.ts';
import { forwardPass, inputsOf } from '../compute/forward-pass.ts';
import { largestTensorOf } from '../compute/memory-needs.ts';
import { Recording } from '../compute/recorded-step.ts';
import { type WasmBackend, written } from '../compute/wasm/wasm-backend.ts';
import type { BatchInputs, Minibatch } from '../data/dataset.ts';
import { elementCount } from '../models/layers/layer.ts';
import type { ModelSpec } from '../models/model-spec.ts';
import type { Task } from '../tasks/task.ts';
import type { Predictor } from './predictor.ts';
import { ScoreSums } from './score-sums.ts';
import { isSparse, SparseWeights, sparseOperations } from './sparse-operations.ts';
import { sparseWeightsOf } from './sparse-weights.ts';

type HeapBackend = 'native' | 'wasm';
/** A tensor in the heap, `SparseWeights`, or dense weights that are copied to the heap for each call. */
type Weights = core.Tensor | Float32Array;

/** The most activations of a layer in one pass (16 MiB). */
const MAX_PASS_ENTRIES = 2 ** 22;
/** All predictors together keep at most this many weights in WebAssembly's heap, which is half of it. */
const MAX_RESIDENT_ENTRIES = 2 ** 28;
/** Native code is this much faster than WebAssembly on one thread. */
const NATIVE_GAIN = 2;
const INFERENCE = { mode: 'infer', seed: () => 0, operations: sparseOperations } as const;

let residentEntries = 0;

/** What a predictor keeps in the heap. */
interface Resident {
  readonly tensors: core.Tensor[];
  /** The pass of a single sample, which would otherwise spend most of its time on bookkeeping. */
  singlePass?: Recording;
}

const dropped = new FinalizationRegistry<Resident>(({ tensors, singlePass }) => {
  singlePass?.dispose();
  for (const tensor of tensors) {
    residentEntries -= tensor.size;
    tensor.dispose();
  }
});

/** A predictor that keeps its dense weights in WebAssembly's heap, and its sparse ones without their zeros. */
export class ResidentPredictor implements Predictor {
  readonly backend: HeapBackend;
  readonly spec: ModelSpec;
  readonly #weights: readonly Weights[];
  readonly #resident: Resident = { tensors: [] };
  /** The most samples in one pass. */
  readonly #passSize: number;

  /** The backend must have started. */
  static open(backend: HeapBackend, spec: ModelSpec, tensors: readonly StoredTensor[]): Promise<ResidentPredictor> {
    return onBackend(backend, () => new ResidentPredictor(backend, spec, tensors));
  }

  private constructor(backend: HeapBackend, spec: ModelSpec, tensors: readonly StoredTensor[]) {
    this.backend = backend;
    this.spec = spec;
    this.#passSize = Math.max(1, Math.floor(MAX_PASS_ENTRIES / largestTensorOf(backend, spec)));
    const threads = backend === 'native' ? availableParallelism() : 1;
    // Without a prebuilt addon, the sparse kernel is WebAssembly on one thread, but the dense one may be neither.
    const slowdown = backend === 'native' && !isNative() ? NATIVE_GAIN * threads : 1;
    const matrices = sparseWeightsOf(spec, tensors, slowdown);
    const resident = this.#resident.tensors;
    dropped.register(this, this.#resident);
    this.#weights = spec.layout.tensors.map((slot, index) => {
      const matrix = matrices.get(index);
      if (matrix !== undefined) return new SparseWeights(slot.shape, matrix, threads);
      const values = valuesOf(tensors[index]!, slot);
      if (residentEntries + slot.size > MAX_RESIDENT_ENTRIES) return values;
      resident.push(core.keep(core.tensor(values, [...slot.shape])));
      residentEntries += slot.size;
      return resident.at(-1)!;
    });
  }

  async outputs(samples: BatchInputs): Promise<Float32Array> {
    if (samples.count === 1 && !this.#weights.some((weights) => weights instanceof Float32Array))
      return onBackend(this.backend, () => this.#singleOutput(samples.inputs));
    const width = elementCount(this.spec.outputShape);
    const outputs = new Float32Array(samples.count * width);
    await this.#inPasses(samples, (values, from) => outputs.set(values, from * width));
    return outputs;
  }

  async scores(samples: Minibatch, task: Task): Promise<Scores> {
    const size = samples.targets.length / samples.count;
    const sums = new ScoreSums(task);
    await this.#inPasses(samples, (values, from, to) => {
      sums.add(task.scores(values, samples.targets.subarray(from * size, to * size)));
    });
    return sums.per(1);
  }

  tensors(): readonly StoredTensor[] {
    return this.#weights.map((weights) => {
      if (weights instanceof Float32Array) return weights;
      return isSparse(weights) ? denseWeightsOf(weights.matrix) : weights.dataSync<'float32'>();
    });
  }

  /** Records the first pass, and replays it for later samples. All weights must be resident. */
  #singleOutput(sample: Float32Array): Float32Array {
    const on = core.backend() as unknown as WasmBackend;
    const shape = [1, ...this.spec.inputShape];
    const { singlePass } = this.#resident;
    if (singlePass !== undefined) return singlePass.replayForward([written(sample, shape, on)]);
    const recording = new Recording(on);
    const result = core.tidy(() => {
      const inputs = core.tensor(sample, shape);
      const pass = () => forwardPass(this.spec, inputs, this.#weights as core.Tensor[], INFERENCE);
      const outputs = recording.during([inputs], pass);
      recording.results([outputs]);
      return outputs.dataSync<'float32'>();
    });
    this.#resident.singlePass = recording;
    return result;
  }

  /** Passes the outputs of the samples in `[from, to)` to `take`, part by part. */
  #inPasses(samples: BatchInputs, take: (outputs: Float32Array, from: number, to: number) => void): Promise<void> {
    const { spec } = this;
    return onBackend(this.backend, () =>
      core.tidy(() => {
        const variables = this.#weights.map((weights, index) =>
          weights instanceof Float32Array ? core.tensor(weights, [...spec.layout.tensors[index]!.shape]) : weights,
        );
        for (let from = 0; from < samples.count; from += this.#passSize) {
          const to = Math.min(samples.count, from + this.#passSize);
          core.tidy(() => {
            const outputs = forwardPass(spec, inputsOf(spec, samples, from, to), variables, INFERENCE);
            take(outputs.dataSync<'float32'>(), from, to);
          });
        }
      }),
    );
  }
}

function valuesOf(tensor: StoredTensor, slot: TensorSlot): Float32Array {
  if (tensor instanceof Float32Array) return tensor;
  const values = new Float32Array(slot.size);
  restoreTensors([tensor], { size: slot.size, tensors: [{ ...slot, offset: 0 }] }, values);
  return values;
}
