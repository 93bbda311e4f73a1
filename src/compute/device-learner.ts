import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import { codedLength, type Picture } from '../codecs/rotated-signs.ts';
import { flip, hadamard, MIXED, paddedLength } from '../codecs/rotation.ts';
import type { Minibatch } from '../data/dataset.ts';
import { type Layout, learns } from '../models/layout.ts';
import type { DeviceOptimizer } from '../optimizers/device-optimizers.ts';
import type { Range } from '../sum/delta.ts';
import { onBackend } from './backends.ts';
import type { BackendName, Compute, Differentiate } from './compute.ts';
import { readSigns, signsOnDevice } from './webgpu/nearest-signs.ts';
import { readSelection, select } from './webgpu/selection.ts';
import { WEBGPU } from './webgpu/webgpu-backend.ts';

/** A learner's vectors as the process has them. */
export interface LearnerVectors {
  readonly residual: Float32Array;
  /** Of the optimizer. */
  readonly state: readonly Float32Array[];
  /** What the learner adds to the shared model where it trains: `residual`, or a vector of its own. */
  readonly ahead: Float32Array;
}

export interface DeviceLearnerInit {
  readonly compute: Pick<Compute, 'backend' | 'layout'> & { readonly differentiate: Differentiate };
  /** All parameters of the network; what does not learn stays as it is there. */
  readonly parameters: Float32Array;
  /** Of what learns: all vectors are as long. */
  readonly layout: Layout;
  readonly optimizer: DeviceOptimizer;
}

export interface DeviceStepSettings {
  readonly rate: number;
  /** See `LocalStepsInit`. */
  readonly l1: number;
  readonly clipNorm: number | null;
  /** Of what is added to the shared model. */
  readonly factor: number;
}

type Tensors = Record<string, Tensor>;

/** A tensor is not copied before an operation takes it, and the process goes on with its vectors. */
const vectorOf = (values: Float32Array) => core.tensor1d(values.slice());

/** Nothing is divided by less. */
const SMALLEST = 1e-30;

/**
 * A learner whose vectors lie on a device: it takes its steps there, and only what is asked for comes back. Where they were `load`ed from, they are
 * old until `unload`.
 */
export class DeviceLearner {
  readonly #init: DeviceLearnerInit;
  readonly #backend: BackendName;
  /** By name, what stays on the device from one call to the next. */
  #held: Tensors = {};
  #loaded: LearnerVectors | null = null;
  readonly #resting: Tensors = {};
  #kernels: Tensor | null = null;
  #mixing: Tensor | null = null;

  constructor(init: DeviceLearnerInit) {
    this.#init = init;
    this.#backend = init.compute.backend;
  }

  /** What it was given; null where the process has everything. */
  get loaded(): LearnerVectors | null {
    return this.#loaded;
  }

  async load(vectors: LearnerVectors): Promise<void> {
    const { residual, state, ahead } = vectors;
    await this.#hold(() => ({
      residual: vectorOf(residual),
      ...(ahead !== residual && { ahead: vectorOf(ahead) }),
      ...Object.fromEntries(state.map((vector, i) => [`state ${i}`, vectorOf(vector)])),
    }));
    this.#loaded = vectors;
  }

  /** Writes all back over what was loaded. */
  async unload(): Promise<void> {
    if (this.#loaded === null) return;
    const { residual, state, ahead } = this.#loaded;
    residual.set(await this.#read(this.#held['residual']!));
    if (ahead !== residual) ahead.set(await this.#read(this.#held['ahead']!));
    for (const [i, vector] of state.entries()) vector.set(await this.#read(this.#held[`state ${i}`]!));
    for (const tensor of Object.values(this.#held)) tensor.dispose();
    this.#held = {};
    this.#loaded = null;
  }

  /**
   * Begins a round at a shared model.
   * @param kept the share that stays of what is added to it, where that is a vector of its own
   */
  async begin(shared: Float32Array, kept: number): Promise<void> {
    await this.#hold(({ ahead }) => ({
      shared: vectorOf(shared),
      loss: core.scalar(0),
      ...(ahead && { ahead: core.mul(ahead, kept) }),
    }));
  }

  /** One step of the optimizer into `residual`. */
  async step(batch: Minibatch, { rate, l1, clipNorm, factor }: DeviceStepSettings): Promise<void> {
    const { add, concat, div, maximum, minimum, mul, norm, reshape, scalar, sign, sub } = core;
    await this.#hold(({ shared, residual, ahead, loss, ...held }) => {
      const weights = add(shared!, mul(ahead ?? residual!, factor));
      const [lossHere, ...gradients] = this.#init.compute.differentiate(this.#variables(weights), batch);
      const plain = concat(gradients.map((gradient) => reshape(gradient, [-1])));
      const gradient = l1 === 0 ? plain : add(plain, mul(mul(sign(weights), this.#isKernel()), l1));
      const clip = clipNorm === null ? scalar(1) : minimum(1, div(clipNorm, maximum(norm(gradient), SMALLEST)));
      const state = Object.keys(held).filter((name) => name.startsWith('state'));
      const input = { gradient, clip, weights, rate, state: state.map((name) => held[name]!) };
      const [step, ...next] = this.#init.optimizer.step(core, input);
      return {
        residual: sub(residual!, step),
        loss: add(loss!, lossHere),
        ...(ahead && { ahead: sub(ahead, step) }),
        ...Object.fromEntries(next.map((vector, i) => [state[i]!, vector])),
      };
    });
  }

  /** The sum of the losses of the round's minibatches. */
  async loss(): Promise<number> {
    return (await this.#read(this.#held['loss']!))[0]!;
  }

  /** The sum of the magnitudes in a stretch of `residual`, less what is given. */
  async mass({ low, high }: Range, less: Float32Array | null): Promise<number> {
    return (
      await this.#find(({ residual }) => {
        const entries = core.slice(residual!, low, high - low);
        return core.sum(core.abs(less === null ? entries : core.sub(entries, less)));
      })
    )[0]!;
  }

  /** A stretch of `residual`. */
  entries({ low, high }: Range): Promise<Float32Array> {
    return this.#find(({ residual }) => core.slice(residual!, low, high - low));
  }

  /**
   * Positions of the `wanted` largest entries of a stretch, ascending. `into` has their signs there, with the mean magnitude of their tensor. Null
   * where the backend cannot choose.
   */
  async largest(range: Range, wanted: number, into: Float32Array): Promise<Uint32Array | null> {
    if (this.#backend !== WEBGPU) return null;
    const slots = this.#init.layout.tensors
      .map(({ offset, size }) => ({ low: Math.max(range.low, offset), high: Math.min(range.high, offset + size) }))
      .filter(({ low, high }) => low < high);
    const found: Tensors = {};
    await onBackend(this.#backend, () =>
      Object.assign(
        found,
        core.tidy(() => ({ ...select(this.#held['residual']!, range, wanted, slots) })),
      ),
    );
    const [words, means] = await Promise.all([found['words']!.data<'int32'>(), found['means']!.data<'float32'>()]);
    for (const tensor of Object.values(found)) tensor.dispose();
    const positions = new Uint32Array(wanted);
    let count = 0;
    let slot = 0;
    readSelection(words, range, wanted, (position, isNegative) => {
      while (position >= slots[slot]!.high) slot++;
      into[position] = isNegative ? -means[slot]! : means[slot]!;
      positions[count++] = position;
    });
    return positions.subarray(0, count);
  }

  /** A rough picture of a stretch, with a bit for so many entries; null where the backend cannot find one. */
  async picture({ low, high }: Range, perBit: number, seed: number): Promise<Picture | null> {
    if (this.#backend !== WEBGPU) return null;
    const count = high - low;
    const padded = paddedLength(count);
    const length = codedLength(count, perBit);
    const turns = new Float32Array(padded).fill(1);
    flip(turns, seed);
    const words = await this.#find<'int32'>(({ residual }) => {
      const entries = core.pad(core.slice(residual!, low, count), [[0, padded - count]]);
      const rows = core.reshape(core.mul(entries, core.tensor1d(turns)), [MIXED, -1]) as core.Tensor2D;
      const mixed = core.reshape(core.matMul(this.#mixer(), rows), [-1]);
      return signsOnDevice(core.pad(mixed, [[0, length - padded]]), perBit);
    });
    return { perBit, seed, ...readSigns(words, length / perBit) };
  }

  /**
   * Takes what was sent of a stretch, and starts there, off `residual` and what is added to the shared model.
   * @param forgets whether the optimizer forgets the entries sent
   */
  async sent(low: number, values: Float32Array, forgets: boolean): Promise<void> {
    const { pad, sub, where, equal, zerosLike } = core;
    await this.#hold(({ residual, ahead, ...held }) => {
      const sent = pad(core.tensor1d(values), [[low, residual!.size - low - values.length]]);
      const state = forgets && this.#init.optimizer.forgetsWhatIsSent ? Object.entries(held) : [];
      const forgotten = state.filter(([name]) => name.startsWith('state'));
      return {
        residual: sub(residual!, sent),
        ...(ahead && { ahead: sub(ahead, sent) }),
        ...Object.fromEntries(
          forgotten.map(([name, vector]) => [name, where(equal(sent, 0), vector, zerosLike(vector))]),
        ),
      };
    });
  }

  /** One for each tensor of the network. */
  #variables(weights: Tensor): Tensor[] {
    const { compute, layout, parameters } = this.#init;
    const learning = layout.tensors.values();
    return compute.layout.tensors.map((slot) => {
      const { name, shape, offset, size } = slot;
      if (learns(slot)) return core.reshape(core.slice(weights, learning.next().value!.offset, size), [...shape]);
      this.#resting[name] ??= core.keep(core.tensor(parameters.slice(offset, offset + size), [...shape]));
      return this.#resting[name]!;
    });
  }

  /** 1 in kernels, and 0 elsewhere. */
  #isKernel(): Tensor {
    if (this.#kernels !== null) return this.#kernels;
    const { size, tensors } = this.#init.layout;
    const values = new Float32Array(size);
    for (const { role, offset, size } of tensors) if (role === 'kernel') values.fill(1, offset, offset + size);
    this.#kernels = core.keep(core.tensor1d(values));
    return this.#kernels;
  }

  /** Hadamard's matrix: what `hadamard` makes of the unit vectors. */
  #mixer(): core.Tensor2D {
    if (this.#mixing !== null) return this.#mixing as core.Tensor2D;
    const values = new Float32Array(MIXED ** 2);
    for (let i = 0; i < MIXED; i++) values[i * (MIXED + 1)] = 1;
    hadamard(values);
    this.#mixing = core.keep(core.tensor2d(values, [MIXED, MIXED]));
    return this.#mixing as core.Tensor2D;
  }

  /** Puts what `work` makes in the place of what is held under the same names. */
  async #hold(work: (held: Tensors) => Tensors): Promise<void> {
    await onBackend(this.#backend, () => {
      for (const [name, tensor] of Object.entries(core.tidy(() => work(this.#held)))) {
        this.#held[name]?.dispose();
        this.#held[name] = tensor;
      }
    });
  }

  /** Reads what `work` makes of what is held. */
  async #find<D extends 'float32' | 'int32' = 'float32'>(
    work: (held: Tensors) => Tensor,
  ): Promise<core.DataTypeMap[D]> {
    const found = await onBackend(this.#backend, () => core.tidy(() => work(this.#held)));
    const values = await found.data<D>();
    found.dispose();
    return values;
  }

  #read(tensor: Tensor): Promise<Float32Array> {
    return tensor.data<'float32'>();
  }
}
