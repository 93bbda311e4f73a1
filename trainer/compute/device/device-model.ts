import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import { relativeStep } from '../../../peer/accumulator/guards/step-size.ts';
import type { RowSample, StoredWeights, WeightChanges, WeightStore } from '../../../peer/learner/weight-store.ts';
import { MEAN_RATE } from '../../../peer/sync/variates/gradient-corrector.ts';
import { isTrainable, type Layout } from '../../../src/config/variable-layout.ts';
import type { Range } from '../../../src/sum/delta.ts';
import type { Minibatch } from '../../data/dataset.ts';
import type { DeviceOptimizer } from '../../optimizers/device-optimizers.ts';
import type { Regularizer } from '../../optimizers/regularizers.ts';
import { onBackend } from '../backends.ts';
import type { Compute, Differentiate } from '../compute.ts';
import { applyChanges } from './apply-changes.ts';
import { type Bucket, bucketsOf, DeviceVector, MAX_TRANSFER } from './buckets.ts';
import { DeviceCompression, type StepCompression } from './device-compression.ts';

/** The size of a step is measured on about this many weights. */
const SAMPLES = 256;

export interface DeviceModelInit {
  readonly compute: Pick<Compute, 'backend' | 'layout'> & { readonly differentiate: Differentiate };
  /** All parameters of the model. Frozen tensors and statistics are read from here. */
  readonly parameters: Float32Array;
  /** The layout of the trainable tensors, which all vectors on the device have. */
  readonly layout: Layout;
  readonly createOptimizer: (layout: Layout) => DeviceOptimizer;
  readonly regularizer: Regularizer;
  /** The length of each vector of `Optimizer.state`. */
  readonly stateLengths: readonly number[];
}

/** A model's weights, gradient, optimizer state, mask and codebooks, which stay on a device under the default exchange. */
export class DeviceModel implements WeightStore {
  readonly #init: DeviceModelInit;
  readonly #buckets: readonly Bucket[];
  readonly #optimizers: readonly DeviceOptimizer[];
  readonly #compression: DeviceCompression;
  readonly #weights: DeviceVector;
  /** The pruned and quantized weights of the current step. Without compression, they share the memory of `#weights`. */
  readonly #compressed: DeviceVector;
  readonly #gradient: DeviceVector;
  /** A vector of another length, such as AdamW's step count, has one bucket, which all share. */
  readonly #state: readonly { readonly vector: DeviceVector; readonly isShared: boolean }[];
  /** See `GradientCorrector`. */
  readonly #meanGradient: DeviceVector;
  readonly #correction: DeviceVector;
  readonly #frozen = new Map<string, Tensor>();
  /** A sample of the weights after the last change by the swarm. */
  #before: Tensor | null = null;

  constructor(init: DeviceModelInit) {
    const buckets = bucketsOf(init.layout);
    this.#init = init;
    this.#buckets = buckets;
    this.#optimizers = buckets.map(({ layout }) => init.createOptimizer(layout));
    this.#compression = new DeviceCompression(buckets);
    this.#weights = new DeviceVector(buckets);
    this.#compressed = new DeviceVector(buckets);
    this.#gradient = new DeviceVector(buckets);
    this.#meanGradient = new DeviceVector(buckets);
    this.#correction = new DeviceVector(buckets);
    this.#state = init.stateLengths.map((size) => {
      const isShared = size !== init.layout.size;
      return {
        isShared,
        vector: new DeviceVector(isShared ? [{ low: 0, high: size, layout: { size, tensors: [] } }] : buckets),
      };
    });
  }

  /** Whether the swarm has handed out any weights yet. */
  get hasWeights(): boolean {
    return !this.#weights.isEmpty;
  }

  change(changes: WeightChanges): Promise<void> {
    return this.#run(() => {
      applyChanges(this.#weights, this.#buckets, changes);
      this.#before?.dispose();
      this.#before = core.keep(this.#sample());
    });
  }

  /** Sets how the following steps prune and quantize the weights. */
  setCompression(compression: StepCompression): Promise<void> {
    return this.#run(() => this.#compression.update(compression));
  }

  /** Computes the gradient with its sparsity penalty. Returns the loss and the gradient's squared norm. */
  async backward(batch: Minibatch, l1: number): Promise<{ loss: number; squares: number }> {
    const { add, clone, concat, reshape } = core;
    const { compute, regularizer } = this.#init;
    const [loss, squares] = await this.#read(() => {
      this.#forEachBucket((bucket) =>
        this.#compressed.set(bucket, clone(this.#compression.compress(bucket, this.#weights.get(bucket)))),
      );
      const variables = this.#variables();
      const [value, ...gradients] = compute.differentiate(variables, batch);
      const weights = variables.filter((_, index) => isTrainable(compute.layout.tensors[index]!));
      this.#forEachBucket((bucket) => {
        const parts = this.#buckets[bucket]!.layout.tensors.map(({ role }) => {
          const [gradient, variable] = [gradients.shift()!, weights.shift()!];
          const isPenalized = l1 !== 0 && role === 'kernel';
          return reshape(isPenalized ? add(gradient, regularizer.gradientOn(core, variable, l1)) : gradient, [-1]);
        });
        this.#gradient.set(bucket, concat(parts));
      });
      return [value, this.#squaredNorm()];
    });
    return { loss: loss![0]!, squares: squares![0]! };
  }

  /** See `GradientCorrector.correct`. Returns the gradient's new squared norm, or null if there is no correction. */
  async correct(scale: number, isTracking: boolean): Promise<number | null> {
    const { abs, add, div, mul, sign } = core;
    const [mean, correction] = [this.#meanGradient, this.#correction];
    const rate = mean.isEmpty ? 1 : MEAN_RATE;
    if (!isTracking) mean.clear();
    if (!isTracking && correction.isEmpty) return null;
    await this.#run(() =>
      this.#forEachBucket((bucket) => {
        const gradient = this.#gradient.get(bucket);
        if (isTracking) mean.set(bucket, add(mul(mean.get(bucket), 1 - rate), mul(gradient, mul(scale, rate))));
        if (!correction.isEmpty)
          this.#gradient.set(bucket, add(gradient, mul(abs(sign(gradient)), div(correction.get(bucket), scale))));
      }),
    );
    return correction.isEmpty ? null : (await this.#read(() => [this.#squaredNorm()]))[0]![0]!;
  }

  /** Takes an optimizer step, and frees the gradient. */
  step(numbers: Record<'clip' | 'rate', number>): Promise<void> {
    return this.#run(() => {
      const [clip, rate] = core.unstack(core.tensor1d([numbers.clip, numbers.rate])) as [Tensor, Tensor];
      this.#forEachBucket((bucket) => {
        const trainable = (values: Tensor) => this.#trainable(bucket, values);
        const stored = this.#state.map(({ vector, isShared }) => vector.get(isShared ? 0 : bucket));
        const state = stored.map((values, k) => (this.#state[k]!.isShared ? values : trainable(values)));
        const [weights, gradient] = [this.#compressed.get(bucket), trainable(this.#gradient.get(bucket))];
        const [step, ...next] = this.#optimizers[bucket]!.step(core, { gradient, clip, weights, rate, state });
        this.#weights.set(bucket, core.sub(this.#weights.get(bucket), trainable(step)));
        for (const [k, { vector, isShared }] of this.#state.entries()) {
          // A frozen weight keeps its state for the next dense phase.
          const values = state[k] === stored[k] ? next[k]! : core.add(next[k]!, core.sub(stored[k]!, state[k]!));
          if (!isShared || bucket === this.#buckets.length - 1) vector.set(isShared ? 0 : bucket, values);
        }
        this.#compressed.free(bucket);
      });
      this.#gradient.clear();
    });
  }

  async read(range: Range | null, momentumRows: readonly RowSample[]): Promise<StoredWeights> {
    const size = range === null ? 0 : range.high - range.low;
    const isBulk = size === this.#init.layout.size && size > MAX_TRANSFER;
    const [before, after, ...rest] = await this.#read(() => [
      this.#before!,
      this.#sample(),
      ...momentumRows.map(({ columns, stride, ...rows }) => {
        const matrix = core.reshape(this.#state[0]!.vector.slices(rows)[0]!, [-1, columns]);
        return core.stridedSlice(matrix, [0, 0], matrix.shape, [stride, 1]);
      }),
      ...(range === null || isBulk ? [] : this.#weights.slices(range)),
    ]);
    const momentum = rest.splice(0, momentumRows.length);
    const [first = new Float32Array(0)] = rest;
    const values = isBulk ? await this.readWeights() : new Float32Array(first.buffer, first.byteOffset, size);
    return { values, momentum, stepSize: relativeStep([...before!], [...after!]) };
  }

  readWeights(into?: Float32Array): Promise<Float32Array> {
    return this.#weights.download(into);
  }

  readState(): Promise<Float32Array[]> {
    return Promise.all(this.#state.map(({ vector }) => vector.download()));
  }

  async restoreState(fill: (vectors: readonly Float32Array[]) => void): Promise<void> {
    const vectors = this.#init.stateLengths.map((length) => new Float32Array(length));
    fill(vectors);
    await this.#run(() => {
      for (const [k, { vector }] of this.#state.entries()) vector.upload(vectors[k]!);
    });
  }

  async readMeanGradient(): Promise<Float32Array | null> {
    return this.#meanGradient.isEmpty ? null : this.#meanGradient.download();
  }

  setCorrection(correction: Float32Array | null): Promise<void> {
    return this.#run(() => (correction === null ? this.#correction.clear() : this.#correction.upload(correction)));
  }

  /** Clears the optimizer state of the weights whose `mask` is 0. */
  clearPruned(mask: Uint8Array): Promise<void> {
    return this.#run(() => {
      this.#compression.uploadMask(mask);
      for (const { vector, isShared } of this.#state)
        if (!isShared)
          this.#forEachBucket((bucket) => vector.set(bucket, this.#compression.prune(bucket, vector.get(bucket))));
    });
  }

  /** Clears the optimizer state and the mean gradient. */
  reset(): void {
    for (const { vector } of this.#state) vector.clear();
    this.#meanGradient.clear();
  }

  #variables(): Tensor[] {
    const { compute, parameters } = this.#init;
    const trainable = this.#buckets.flatMap(({ layout: { tensors } }, bucket) =>
      tensors.length === 1
        ? this.#compressed.get(bucket)
        : core.split(
            this.#compressed.get(bucket),
            tensors.map(({ size }) => size),
          ),
    );
    return compute.layout.tensors.map((slot) => {
      const { name, shape, offset, size } = slot;
      if (isTrainable(slot)) return core.reshape(trainable.shift()!, [...shape]);
      return this.#frozen.getOrInsertComputed(name, () =>
        core.keep(core.tensor(parameters.slice(offset, offset + size), [...shape])),
      );
    });
  }

  /** Zeroes the entries of a bucket that the optimizer skips. */
  #trainable(bucket: number, values: Tensor): Tensor {
    return this.#compression.freezesPruned ? this.#compression.prune(bucket, values) : values;
  }

  #squaredNorm(): Tensor {
    const isFused = core.getKernel('HalfSquaredNorm', core.getBackend()) !== undefined;
    const sums = this.#buckets.map((_, bucket) =>
      core.tidy(() => {
        const x = this.#trainable(bucket, this.#gradient.get(bucket));
        return isFused ? core.engine().runKernel<Tensor>('HalfSquaredNorm', { x }) : core.sum(core.square(x));
      }),
    );
    return core.mul(core.sum(core.stack(sums)), isFused ? 2 : 1);
  }

  /** The stride is odd, so that it does not stay in one column. */
  #sample(): Tensor {
    const stride = Math.floor(this.#init.layout.size / SAMPLES) | 1;
    return core.concat(
      this.#buckets.flatMap(({ low, layout: { size } }, bucket) => {
        const first = stride * Math.ceil(low / stride) - low;
        return first < size ? core.stridedSlice(this.#weights.get(bucket), [first], [size], [stride]) : [];
      }),
    );
  }

  #forEachBucket(work: (bucket: number) => void): void {
    for (const bucket of this.#buckets.keys()) core.tidy(() => work(bucket));
  }

  #run<T extends core.TensorContainer>(work: () => T): Promise<T> {
    return onBackend(this.#init.compute.backend, () => core.tidy(work));
  }

  /** Reads tensors in one download. The results are consecutive views of one array. */
  async #read(work: () => Tensor[]): Promise<Float32Array[]> {
    const ends = [0];
    const joined = await this.#run(() => {
      const parts = work().map((each) => (each.rank === 1 ? each : core.reshape(each, [-1])));
      for (const { size } of parts) ends.push(ends.at(-1)! + size);
      return core.concat(parts);
    });
    const values = await joined.data<'float32'>().finally(() => joined.dispose());
    return ends.slice(1).map((end, k) => values.subarray(ends[k], end));
  }
}
