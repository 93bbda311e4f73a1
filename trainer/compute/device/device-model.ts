import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import type { RowSample, StoredWeights, WeightChanges, WeightStore } from '../../../peer/learner/weight-store.ts';
import { relativeStep } from '../../../peer/replica/guards/step-size.ts';
import { MEAN_RATE } from '../../../peer/sync/variates/gradient-corrector.ts';
import { isTrainable, type Layout } from '../../../src/config/variable-layout.ts';
import type { Range } from '../../../src/sum/delta.ts';
import type { Minibatch } from '../../data/dataset.ts';
import { constantOf, type DeviceOptimizer } from '../../optimizers/device-optimizers.ts';
import { onBackend } from '../backends.ts';
import type { Compute, Differentiate } from '../compute.ts';
import { applyChanges } from './apply-changes.ts';
import { type Bucket, bucketsOf, DeviceVector, MAX_TRANSFER } from './buckets.ts';

/** The size of a step is measured on about this many weights. */
const SAMPLES = 256;

export interface DeviceModelInit {
  readonly compute: Pick<Compute, 'backend' | 'layout'> & { readonly differentiate: Differentiate };
  /** All parameters of the model. Frozen tensors and statistics are read from here. */
  readonly parameters: Float32Array;
  /** The layout of the trainable tensors, which all vectors on the device have. */
  readonly layout: Layout;
  readonly createOptimizer: (layout: Layout) => DeviceOptimizer;
  /** The length of each vector of `Optimizer.state`. */
  readonly stateLengths: readonly number[];
}

/** A model's weights, gradient and optimizer state, which stay on a device under the default exchange. */
export class DeviceModel implements WeightStore {
  readonly #init: DeviceModelInit;
  readonly #buckets: readonly Bucket[];
  readonly #optimizers: readonly DeviceOptimizer[];
  readonly #penalized: readonly ReturnType<typeof constantOf>[];
  readonly #weights: DeviceVector;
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
    this.#penalized = buckets.map(({ layout }) => constantOf(layout, ({ role }) => Number(role === 'kernel')));
    this.#weights = new DeviceVector(buckets);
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

  /** Computes the gradient with its L1 penalty. Returns the loss and the gradient's squared norm. */
  async backward(batch: Minibatch, l1: number): Promise<{ loss: number; squares: number }> {
    const { add, concat, mul, reshape, sign } = core;
    const [loss, squares] = await this.#read(() => {
      const [value, ...gradients] = this.#init.compute.differentiate(this.#variables(), batch);
      for (const [bucket, { layout }] of this.#buckets.entries()) {
        const plain = concat(gradients.splice(0, layout.tensors.length).map((each) => reshape(each, [-1])));
        const penalty = () => mul(sign(this.#weights.get(bucket)), mul(this.#penalized[bucket]!(core), l1));
        this.#gradient.set(bucket, l1 === 0 ? plain : core.tidy(() => add(plain, penalty())));
      }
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
        const state = this.#state.map(({ vector, isShared }) => vector.get(isShared ? 0 : bucket));
        const [weights, gradient] = [this.#weights.get(bucket), this.#gradient.get(bucket)];
        const [step, ...next] = this.#optimizers[bucket]!.step(core, { gradient, clip, weights, rate, state });
        this.#weights.set(bucket, core.sub(weights, step));
        for (const [k, { vector, isShared }] of this.#state.entries())
          if (!isShared || bucket === this.#buckets.length - 1) vector.set(isShared ? 0 : bucket, next[k]!);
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

  /** Clears the optimizer state and the mean gradient. */
  reset(): void {
    for (const { vector } of this.#state) vector.clear();
    this.#meanGradient.clear();
  }

  #variables(): Tensor[] {
    const { compute, parameters } = this.#init;
    const trainable = this.#buckets.flatMap(({ layout: { tensors } }, bucket) =>
      tensors.length === 1
        ? this.#weights.get(bucket)
        : core.split(
            this.#weights.get(bucket),
            tensors.map(({ size }) => size),
          ),
    );
    return compute.layout.tensors.map((slot) => {
      const { name, shape, offset, size } = slot;
      if (isTrainable(slot)) return core.reshape(trainable.shift()!, [...shape]);
      if (!this.#frozen.has(name))
        this.#frozen.set(name, core.keep(core.tensor(parameters.slice(offset, offset + size), [...shape])));
      return this.#frozen.get(name)!;
    });
  }

  #squaredNorm(): Tensor {
    const isFused = core.getKernel('HalfSquaredNorm', core.getBackend()) !== undefined;
    const sums = this.#buckets.map((_, bucket) => {
      const x = this.#gradient.get(bucket);
      return isFused
        ? core.engine().runKernel<Tensor>('HalfSquaredNorm', { x })
        : core.tidy(() => core.sum(core.square(x)));
    });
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
