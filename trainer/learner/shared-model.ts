import type { Scores } from '../../src/config/metrics.ts';
import {
  isTrainable,
  type Layout,
  type TensorSlot,
  trainableLayout,
  usesBatchStatistics,
} from '../../src/config/variable-layout.ts';
import type { Compute, LayerInputs } from '../compute/compute.ts';
import { DeviceModel } from '../compute/device/device-model.ts';
import type { BatchInputs, Minibatch } from '../data/dataset.ts';
import type { Manifest } from '../manifest.ts';
import type { Optimizer } from '../optimizers/optimizer.ts';
import { optimizerOf } from '../optimizers/optimizers.ts';
import type { Regularizer } from '../optimizers/regularizers.ts';
import { trainableValues } from './start-values.ts';

/** Number of calibration samples used to record layer inputs. */
const CALIBRATION_SAMPLES = 64;

export interface SharedModelInit {
  /** Initial values of all tensors, in fixed point. */
  readonly start: Int32Array;
  readonly unit: number;
  /** Returns the samples for batch norm statistics. With shared data, they are the same on all peers. */
  readonly samples: () => BatchInputs;
}

/**
 * Presents a model as a vector of its trainable parameters, which is all that peers exchange. Each peer derives the
 * other tensors locally: frozen tensors keep their initial values, and batch norm statistics are recomputed before
 * evaluation and export.
 */
export class SharedModel implements Pick<Compute, 'layout' | 'gradient' | 'evaluate'> {
  /** Layout of the trainable tensors. Every `parameters` argument below uses this layout. */
  readonly layout: Layout;
  /** Initial values of the trainable tensors. */
  readonly start: Int32Array;
  readonly #compute: Compute;
  readonly #samples: SharedModelInit['samples'];
  #measuredOn: BatchInputs | null = null;
  #calibration: BatchInputs | null = null;
  /** All tensors, including those that are not trainable, as of the last call. */
  readonly #all: Float32Array;
  readonly #gradient: Float32Array;
  /** Whether the batch norm statistics in `#all` are up to date with its weights. */
  #isMeasured = false;

  constructor(compute: Compute, { start, unit, samples }: SharedModelInit) {
    this.#compute = compute;
    this.layout = trainableLayout(compute.layout);
    this.#samples = samples;
    this.start = trainableValues(start, compute.layout);
    this.#all = this.#isAllTrainable ? new Float32Array(0) : Float32Array.from(start, (value) => value * unit);
    this.#gradient = new Float32Array(this.#all.length);
  }

  get #isAllTrainable(): boolean {
    return this.layout === this.#compute.layout;
  }

  async gradient(parameters: Float32Array, batch: Minibatch, into: Float32Array): Promise<number> {
    if (this.#isAllTrainable) return this.#compute.gradient(parameters, batch, into);
    this.#setParameters(parameters);
    const loss = await this.#compute.gradient(this.#all, batch, this.#gradient);
    for (const [{ offset, size }, from] of this.#trainableOffsets()) {
      into.set(this.#gradient.subarray(from, from + size), offset);
    }
    return loss;
  }

  /** Returns the inputs of a tensor's layer on the calibration samples. */
  async layerInputs(tensor: TensorSlot, parameters: Float32Array): Promise<LayerInputs> {
    const place = this.#compute.layout.tensors.findIndex(({ name }) => name === tensor.name);
    this.#calibration ??= calibrationSubset(this.#samples());
    return this.#compute.layerInputs(place, await this.complete(parameters), this.#calibration);
  }

  /** Returns a function that adds this model's outputs to a minibatch, as teacher targets for distillation. */
  async teacher(parameters: Float32Array): Promise<(batch: Minibatch) => Promise<Minibatch>> {
    const all = (await this.complete(parameters)).slice();
    return async (batch) => ({ ...batch, taught: await this.#compute.outputs(all, batch) });
  }

  /** Returns the mean loss without computing a gradient. */
  loss(parameters: Float32Array, batch: Minibatch): Promise<number> {
    if (!this.#isAllTrainable) this.#setParameters(parameters);
    return this.#compute.loss(this.#isAllTrainable ? parameters : this.#all, batch);
  }

  /** Returns this model with its state on the device. The backend and the optimizer must support that. */
  deviceModel({ training }: Pick<Manifest, 'training'>, { state }: Optimizer, regularizer: Regularizer): DeviceModel {
    const { backend, layout, differentiate } = this.#compute;
    return new DeviceModel({
      compute: { backend, layout, differentiate: differentiate! },
      parameters: this.#all,
      layout: this.layout,
      createOptimizer: (part) => optimizerOf(training).onDevice!(part, training),
      regularizer,
      stateLengths: state.map(({ length }) => length),
    });
  }

  async evaluate(parameters: Float32Array, samples: Minibatch, losses?: Float32Array): Promise<Scores> {
    return this.#compute.evaluate(await this.complete(parameters), samples, losses);
  }

  /** Returns all tensors of the model, including frozen ones and statistics. The array is valid until the next call. */
  async complete(parameters: Float32Array): Promise<Float32Array> {
    if (this.#isAllTrainable) return parameters;
    this.#setParameters(parameters);
    if (!this.#isMeasured && usesBatchStatistics(this.#compute.layout)) {
      this.#measuredOn ??= this.#samples();
      await this.#compute.measure(this.#all, this.#measuredOn);
      this.#isMeasured = true;
    }
    return this.#all;
  }

  /** Copies the trainable parameters into `#all`, and marks the statistics as stale if any of them changed. */
  #setParameters(parameters: Float32Array): void {
    for (const [{ offset, size }, to] of this.#trainableOffsets()) {
      for (let i = 0; i < size; i++) {
        if (this.#all[to + i] === parameters[offset + i]) continue;
        this.#all[to + i] = parameters[offset + i]!;
        this.#isMeasured = false;
      }
    }
  }

  /** Pairs each trainable tensor with its offset in the full parameter vector. */
  #trainableOffsets() {
    const offsets = this.#compute.layout.tensors.filter(isTrainable).map(({ offset }) => offset);
    return this.layout.tensors.map((slot, index) => [slot, offsets[index]!] as const);
  }
}

/** Returns up to `CALIBRATION_SAMPLES` evenly spaced samples. */
function calibrationSubset({ count, inputs }: BatchInputs): BatchInputs {
  const size = inputs.length / count;
  const taken = Math.min(CALIBRATION_SAMPLES, count);
  const some = new Float32Array(taken * size);
  for (let row = 0; row < taken; row++) {
    const from = Math.floor((row * count) / taken) * size;
    some.set(inputs.subarray(from, from + size), row * size);
  }
  return { count: taken, inputs: some };
}
