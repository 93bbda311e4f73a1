import type { ModelPart } from '../../../protocols/models/messages.ts';
import { addTo, subtractFrom } from '../../../src/sum/delta.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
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
  #given: Int32Array | null = null;
  /** The number of worker updates that the server has applied. */
  #taken = 0;
  /** The number of worker updates applied since the server's last round of training. */
  #takenSinceTraining = 0;
  /** For each worker, the value of `#taken` when it last received the model. */
  readonly #takenWhenGiven = new Map<PeerName, number>();

  constructor(components: MixerComponents, weigh: WeighProgress) {
    this.#components = components;
    this.#weigh = weigh;
  }

  get isAhead(): boolean {
    return this.#server === null && this.#takenSinceTraining < this.#components.others().length;
  }

  async trained(): Promise<void> {
    const { model, channels } = this.#components;
    this.#takenSinceTraining = 0;
    const server = this.#server;
    if (server === null) return;
    const own = await model.values();
    const given = this.#given ?? own;
    const progress = difference(own, given);
    const { values, ...theirs } = await channels.request(server, model.part(progress));
    model.add(difference(values, own), theirs);
    this.#given = values;
  }

  async received(progress: ModelPart, from: PeerName): Promise<ModelPart> {
    const { model, others } = this.#components;
    const own = await model.values();
    const staleness = this.#taken - (this.#takenWhenGiven.get(from) ?? this.#taken);
    const weight = this.#weigh(staleness, others().length);
    const delta = new Int32Array(own.length);
    for (let i = 0; i < delta.length; i++) delta[i] = Math.round(weight * progress.values[i]!);
    this.#taken++;
    this.#takenSinceTraining++;
    model.add(delta, progress);
    this.#takenWhenGiven.set(from, this.#taken);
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
