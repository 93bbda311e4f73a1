import type { Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import { flipSigns, HADAMARD_SIZE, hadamard, paddedLength } from '../../src/codecs/rotation.ts';
import { codedLength, type Sketch } from '../../src/codecs/trellis-codec.ts';
import type { Range } from '../../src/sum/delta.ts';
import { isTrainable, type Layout } from '../../src/variable-layout.ts';
import type { Minibatch } from '../data/dataset.ts';
import type { DeviceOptimizer } from '../optimizers/device-optimizers.ts';
import { constantOf } from '../optimizers/device-optimizers.ts';
import { onBackend } from './backends.ts';
import type { BackendName, Compute, Differentiate } from './compute.ts';
import { readSigns, signsOnDevice } from './webgpu/nearest-signs.ts';
import { readSelection, selectTopK } from './webgpu/top-k.ts';
import { WEBGPU } from './webgpu/webgpu-backend.ts';

/** A learner's state in host memory. */
export interface LearnerVectors {
  readonly residual: Float32Array;
  /** The optimizer's state. */
  readonly state: readonly Float32Array[];
  /** The lookahead that is added to the shared weights for training. May be the same array as `residual`. */
  readonly ahead: Float32Array;
}

export interface DeviceLearnerInit {
  readonly compute: Pick<Compute, 'backend' | 'layout'> & { readonly differentiate: Differentiate };
  /** All parameters of the model. Frozen tensors and statistics are read from here. */
  readonly parameters: Float32Array;
  /** Layout of the trainable tensors, which all of the learner's vectors use. */
  readonly layout: Layout;
  readonly optimizer: DeviceOptimizer;
}

export interface DeviceStepSettings {
  readonly rate: number;
  /** The L1 penalty. See `LocalStepsInit`. */
  readonly l1: number;
  readonly clipNorm: number | null;
  /** Scale of the lookahead. */
  readonly factor: number;
}

type Tensors = Record<string, Tensor>;

/** Uploads a copy, because TensorFlow.js reads an array lazily and the host keeps modifying the original. */
const upload = (values: Float32Array) => core.tensor1d(values.slice());

/** Divisors are clamped to this minimum to avoid division by zero. */
const MIN_DIVISOR = 1e-30;

/**
 * Keeps a learner's residual and optimizer state in device memory and runs training steps there. Only requested results
 * are read back. The host arrays passed to `load` are stale until `unload` is called.
 */
export class DeviceLearner {
  readonly #init: DeviceLearnerInit;
  readonly #backend: BackendName;
  /** The tensors that persist on the device between calls, by name. */
  #held: Tensors = {};
  #loaded: LearnerVectors | null = null;
  readonly #frozen: Tensors = {};
  readonly #weightMask: ReturnType<typeof constantOf>;
  #hadamard: Tensor | null = null;

  constructor(init: DeviceLearnerInit) {
    this.#init = init;
    this.#weightMask = constantOf(init.layout, ({ role }) => Number(role === 'kernel'));
    this.#backend = init.compute.backend;
  }

  /** The host arrays passed to `load`, or null if the state is in host memory. */
  get loaded(): LearnerVectors | null {
    return this.#loaded;
  }

  async load(vectors: LearnerVectors): Promise<void> {
    const { residual, state, ahead } = vectors;
    await this.#update(() => ({
      residual: upload(residual),
      ...(ahead !== residual && { ahead: upload(ahead) }),
      ...Object.fromEntries(state.map((vector, i) => [`state ${i}`, upload(vector)])),
    }));
    this.#loaded = vectors;
  }

  /** Copies the device state back into the host arrays and frees the device tensors. */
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
   * Starts a round from the given shared weights.
   *
   * @param kept Decay factor for the lookahead, if it is separate from the residual.
   */
  async begin(shared: Float32Array, kept: number): Promise<void> {
    await this.#update(({ ahead }) => ({
      shared: upload(shared),
      loss: core.scalar(0),
      ...(ahead && { ahead: core.mul(ahead, kept) }),
    }));
  }

  /** Runs one optimizer step and accumulates it in the residual. */
  async step(batch: Minibatch, { rate, l1, clipNorm, factor }: DeviceStepSettings): Promise<void> {
    const { add, concat, div, maximum, minimum, mul, norm, reshape, scalar, sign, sub } = core;
    await this.#update(({ shared, residual, ahead, loss, ...held }) => {
      const weights = add(shared!, mul(ahead ?? residual!, factor));
      const [lossHere, ...gradients] = this.#init.compute.differentiate(this.#variables(weights), batch);
      const plain = concat(gradients.map((gradient) => reshape(gradient, [-1])));
      const gradient = l1 === 0 ? plain : add(plain, mul(mul(sign(weights), this.#weightMask(core)), l1));
      const clip = clipNorm === null ? scalar(1) : minimum(1, div(clipNorm, maximum(norm(gradient), MIN_DIVISOR)));
      const state = Object.keys(held).filter((name) => name.startsWith('state'));
      const input = { gradient, clip, weights, rate: scalar(rate), state: state.map((name) => held[name]!) };
      const [step, ...next] = this.#init.optimizer.step(core, input);
      return {
        residual: sub(residual!, step),
        loss: add(loss!, lossHere),
        ...(ahead && { ahead: sub(ahead, step) }),
        ...Object.fromEntries(next.map((vector, i) => [state[i]!, vector])),
      };
    });
  }

  /** Returns the sum of the minibatch losses in this round. */
  async loss(): Promise<number> {
    return (await this.#read(this.#held['loss']!))[0]!;
  }

  /** Returns the L1 norm of a range of the residual, after subtracting `less` if it is given. */
  async mass({ low, high }: Range, less: Float32Array | null): Promise<number> {
    return (
      await this.#query(({ residual }) => {
        const entries = core.slice(residual!, low, high - low);
        return core.sum(core.abs(less === null ? entries : core.sub(entries, less)));
      })
    )[0]!;
  }

  /** Reads a range of the residual. */
  entries({ low, high }: Range): Promise<Float32Array> {
    return this.#query(({ residual }) => core.slice(residual!, low, high - low));
  }

  /**
   * Top-k selection: returns the ascending positions of the `wanted` largest entries in a range of the residual. At
   * each position, `into` receives the entry's sign times the mean selected magnitude of its tensor. Returns null if
   * the backend does not support this.
   */
  async topK(range: Range, wanted: number, into: Float32Array): Promise<Uint32Array | null> {
    if (this.#backend !== WEBGPU) return null;
    const slots = this.#init.layout.tensors
      .map(({ offset, size }) => ({ low: Math.max(range.low, offset), high: Math.min(range.high, offset + size) }))
      .filter(({ low, high }) => low < high);
    const found: Tensors = {};
    await onBackend(this.#backend, () =>
      Object.assign(
        found,
        core.tidy(() => ({ ...selectTopK(this.#held['residual']!, range, wanted, slots) })),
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

  /** Returns a trellis-coded sketch of a range, with one bit per `perBit` entries, or null if the backend cannot. */
  async sketch({ low, high }: Range, perBit: number, seed: number): Promise<Sketch | null> {
    if (this.#backend !== WEBGPU) return null;
    const count = high - low;
    const padded = paddedLength(count);
    const length = codedLength(count, perBit);
    const turns = new Float32Array(padded).fill(1);
    flipSigns(turns, seed);
    const words = await this.#query<'int32'>(({ residual }) => {
      const entries = core.pad(core.slice(residual!, low, count), [[0, padded - count]]);
      const rows = core.reshape(core.mul(entries, core.tensor1d(turns)), [HADAMARD_SIZE, -1]) as core.Tensor2D;
      const mixed = core.reshape(core.matMul(this.#hadamardMatrix(), rows), [-1]);
      return signsOnDevice(core.pad(mixed, [[0, length - padded]]), perBit);
    });
    return { perBit, seed, ...readSigns(words, length / perBit) };
  }

  /**
   * Subtracts published values, starting at index `low`, from the residual and the lookahead.
   *
   * @param masksMomentum Whether to zero the optimizer state of the published entries.
   */
  async subtractPublished(low: number, values: Float32Array, masksMomentum: boolean): Promise<void> {
    const { pad, sub, where, equal, zerosLike } = core;
    await this.#update(({ residual, ahead, ...held }) => {
      const sent = pad(core.tensor1d(values), [[low, residual!.size - low - values.length]]);
      const state = masksMomentum && this.#init.optimizer.masksMomentum ? Object.entries(held) : [];
      const masked = state.filter(([name]) => name.startsWith('state'));
      return {
        residual: sub(residual!, sent),
        ...(ahead && { ahead: sub(ahead, sent) }),
        ...Object.fromEntries(masked.map(([name, vector]) => [name, where(equal(sent, 0), vector, zerosLike(vector))])),
      };
    });
  }

  /** Splits the flat weights into one tensor per variable of the model. */
  #variables(weights: Tensor): Tensor[] {
    const { compute, layout, parameters } = this.#init;
    const learning = layout.tensors.values();
    return compute.layout.tensors.map((slot) => {
      const { name, shape, offset, size } = slot;
      if (isTrainable(slot)) return core.reshape(core.slice(weights, learning.next().value!.offset, size), [...shape]);
      this.#frozen[name] ??= core.keep(core.tensor(parameters.slice(offset, offset + size), [...shape]));
      return this.#frozen[name]!;
    });
  }

  /** Returns the Hadamard matrix, built by applying `hadamard` to the identity. */
  #hadamardMatrix(): core.Tensor2D {
    if (this.#hadamard !== null) return this.#hadamard as core.Tensor2D;
    const values = new Float32Array(HADAMARD_SIZE ** 2);
    for (let i = 0; i < HADAMARD_SIZE; i++) values[i * (HADAMARD_SIZE + 1)] = 1;
    hadamard(values);
    this.#hadamard = core.keep(core.tensor2d(values, [HADAMARD_SIZE, HADAMARD_SIZE]));
    return this.#hadamard as core.Tensor2D;
  }

  /** Runs `work` on the backend and stores its results, replacing the held tensors with the same names. */
  async #update(work: (held: Tensors) => Tensors): Promise<void> {
    await onBackend(this.#backend, () => {
      for (const [name, tensor] of Object.entries(core.tidy(() => work(this.#held)))) {
        this.#held[name]?.dispose();
        this.#held[name] = tensor;
      }
    });
  }

  /** Runs `work` on the held tensors and reads its result back to the host. */
  async #query<D extends 'float32' | 'int32' = 'float32'>(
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
