import type { ModelPart } from '../../../../protocols/models/messages.ts';
import { addTo, subtractFrom } from '../../../../src/kernels/elementwise.ts';
import type { PeerName } from '../../../../src/sum/origin.ts';
import type { Mixer, MixerComponents } from './mixer.ts';

/**
 * Returns the weight of a worker's update. `staleness` is the number of updates that the server has applied since that
 * worker last received the model.
 */
export type WeighProgress = (staleness: number, workers: number) => number;

/**
 * An asynchronous parameter server. The first peer by name is the server, and also trains. Each worker sends its
 * progress since the last exchange and receives the server's model. The server's own steps have no network delay, so it
 * trains only one round per n worker updates, for n workers. Otherwise its shard would dominate the model.
 */
export class AsynchronousServer implements Mixer {
  readonly isAwaited = true;
  readonly #components: MixerComponents;
  readonly #weigh: WeighProgress;
  /** The model that this worker last received from the server, or null before the first exchange. */
  #lastPulled: Int32Array | null = null;
  /** The number of worker updates that the server has applied. */
  #applied = 0;
  /** The number of worker updates applied since the server's last round of training. */
  #appliedSinceTraining = 0;
  /** For each worker, the value of `#applied` when it last received the model. */
  readonly #appliedAtLastPull = new Map<PeerName, number>();

  constructor(components: MixerComponents, weigh: WeighProgress) {
    this.#components = components;
    this.#weigh = weigh;
  }

  get isAhead(): boolean {
    return this.#server === null && this.#appliedSinceTraining < this.#components.others().length;
  }

  async trained(): Promise<void> {
    const { model, channels } = this.#components;
    this.#appliedSinceTraining = 0;
    const server = this.#server;
    if (server === null) return;
    const own = await model.values();
    const base = this.#lastPulled ?? own;
    const progress = difference(own, base);
    const { values, ...theirs } = await channels.request(server, model.part(progress));
    model.add(difference(values, own), theirs);
    this.#lastPulled = values;
  }

  async received(progress: ModelPart, from: PeerName): Promise<ModelPart> {
    const { model, others } = this.#components;
    const own = await model.values();
    const staleness = this.#applied - (this.#appliedAtLastPull.get(from) ?? this.#applied);
    const weight = this.#weigh(staleness, others().length);
    const delta = new Int32Array(own.length);
    for (let i = 0; i < delta.length; i++) delta[i] = Math.round(weight * progress.values[i]!);
    this.#applied++;
    this.#appliedSinceTraining++;
    model.add(delta, progress);
    this.#appliedAtLastPull.set(from, this.#applied);
    addTo(own, delta);
    return model.part(own);
  }

  /** The name of the server, or null if this peer is the server. */
  get #server(): PeerName | null {
    const { self, others } = this.#components;
    const [first] = others();
    return first === undefined || self < first ? null : first;
  }
}

function difference(one: Int32Array, other: Int32Array): Int32Array {
  const differences = one.slice();
  subtractFrom(differences, other);
  return differences;
}
