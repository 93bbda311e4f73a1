import type { Compute, LayerInputs } from '../../src/compute/compute.ts';
import { DeviceLearner } from '../../src/compute/device-learner.ts';
import type { Minibatch } from '../../src/data/dataset.ts';
import type { Manifest } from '../../src/manifest.ts';
import { type Layout, learningPart, learns, type TensorSlot } from '../../src/models/layout.ts';
import { optimizerOf } from '../../src/optimizers/optimizers.ts';
import type { Scores } from '../../src/tasks/metrics.ts';

/** Samples that are enough to see what passes through a network. */
const SEEN = 64;

export interface SharedModelInit {
  /** Of all tensors, in fixed point. */
  readonly start: Int32Array;
  readonly unit: number;
  /** What batch norms are measured on: the same at all peers, so that all ship the same. Asked for once, where there are any. */
  readonly samples: () => Pick<Minibatch, 'count' | 'inputs'>;
}

/**
 * A network as a swarm has it: peers sum and send what learns, and nothing else. The rest is the same at each peer by itself: frozen
 * tensors stay as they began, and statistics are measured where the network is scored or shipped.
 */
export class SharedModel implements Pick<Compute, 'layout' | 'gradient' | 'evaluate'> {
  /** Of what learns. All parameters below are such vectors, where nothing else is said. */
  readonly layout: Layout;
  /** What of the start learns. */
  readonly start: Int32Array;
  readonly #compute: Compute;
  readonly #samples: SharedModelInit['samples'];
  #measuredOn: Pick<Minibatch, 'count' | 'inputs'> | null = null;
  #seen: Pick<Minibatch, 'count' | 'inputs'> | null = null;
  /** All tensors, as they were last needed. */
  readonly #all: Float32Array;
  readonly #gradient: Float32Array;
  /** Whether the statistics among them are those of the others. */
  #isMeasured = false;

  constructor(compute: Compute, { start, unit, samples }: SharedModelInit) {
    this.#compute = compute;
    this.layout = learningPart(compute.layout);
    this.#samples = samples;
    this.start = this.#isWhole ? start : new Int32Array(this.layout.size);
    this.#all = this.#isWhole ? new Float32Array(0) : Float32Array.from(start, (value) => value * unit);
    this.#gradient = new Float32Array(this.#all.length);
    if (this.#isWhole) return;
    for (const [{ offset, size }, from] of this.#places()) this.start.set(start.subarray(from, from + size), offset);
  }

  get #isWhole(): boolean {
    return this.layout === this.#compute.layout;
  }

  async gradient(parameters: Float32Array, batch: Minibatch, into: Float32Array): Promise<number> {
    if (this.#isWhole) return this.#compute.gradient(parameters, batch, into);
    this.#take(parameters);
    const loss = await this.#compute.gradient(this.#all, batch, this.#gradient);
    for (const [{ offset, size }, from] of this.#places()) {
      into.set(this.#gradient.subarray(from, from + size), offset);
    }
    return loss;
  }

  /** What the layer of a tensor is given for a few samples, which are the same at all peers. */
  async layerInputs(tensor: TensorSlot, parameters: Float32Array): Promise<LayerInputs> {
    const place = this.#compute.layout.tensors.findIndex(({ name }) => name === tensor.name);
    this.#seen ??= someOf(this.#samples());
    return this.#compute.layerInputs(place, await this.complete(parameters), this.#seen);
  }

  /** Adds to minibatches what the network with these parameters says of them. */
  async teacher(parameters: Float32Array): Promise<(batch: Minibatch) => Promise<Minibatch>> {
    const all = (await this.complete(parameters)).slice();
    return async (batch) => ({ ...batch, taught: await this.#compute.outputs(all, batch) });
  }

  /** The mean loss alone. */
  loss(parameters: Float32Array, batch: Minibatch): Promise<number> {
    if (!this.#isWhole) this.#take(parameters);
    return this.#compute.loss(this.#isWhole ? parameters : this.#all, batch);
  }

  /** A learner whose vectors lie where the network is computed; null where that is no device, or the run's optimizer knows none. */
  deviceLearner({ training }: Pick<Manifest, 'training'>): DeviceLearner | null {
    const { backend, layout, differentiate } = this.#compute;
    const { onDevice } = optimizerOf(training);
    if (differentiate === undefined || onDevice === undefined) return null;
    return new DeviceLearner({
      compute: { backend, layout, differentiate },
      parameters: this.#all,
      layout: this.layout,
      optimizer: onDevice(this.layout, training),
    });
  }

  async evaluate(parameters: Float32Array, samples: Minibatch, losses?: Float32Array): Promise<Scores> {
    return this.#compute.evaluate(await this.complete(parameters), samples, losses);
  }

  /** All tensors of the network with these parameters, statistics included. It holds until the next call. */
  async complete(parameters: Float32Array): Promise<Float32Array> {
    if (this.#isWhole) return parameters;
    this.#take(parameters);
    if (!this.#isMeasured && this.#compute.layout.tensors.some(({ role }) => role === 'statistic')) {
      this.#measuredOn ??= this.#samples();
      await this.#compute.measure(this.#all, this.#measuredOn);
      this.#isMeasured = true;
    }
    return this.#all;
  }

  /** Puts them among all tensors. */
  #take(parameters: Float32Array): void {
    for (const [{ offset, size }, to] of this.#places()) {
      for (let i = 0; i < size; i++) {
        if (this.#all[to + i] === parameters[offset + i]) continue;
        this.#all[to + i] = parameters[offset + i]!;
        this.#isMeasured = false;
      }
    }
  }

  /** The tensors that learn, and where each begins among all. */
  #places() {
    const offsets = this.#compute.layout.tensors.filter(learns).map(({ offset }) => offset);
    return this.layout.tensors.map((slot, index) => [slot, offsets[index]!] as const);
  }
}

/** As many as are seen, from everywhere among them. */
function someOf({ count, inputs }: Pick<Minibatch, 'count' | 'inputs'>): Pick<Minibatch, 'count' | 'inputs'> {
  const size = inputs.length / count;
  const taken = Math.min(SEEN, count);
  const some = new Float32Array(taken * size);
  for (let row = 0; row < taken; row++) {
    const from = Math.floor((row * count) / taken) * size;
    some.set(inputs.subarray(from, from + size), row * size);
  }
  return { count: taken, inputs: some };
}
