import type { ModelPart } from '../../../protocols/models/messages.ts';
import { addTo, subtractFrom } from '../../../src/sum/delta.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { Mixer, MixerComponents } from './mixer.ts';

/** How much of a worker's progress the server adds, where it has taken in that of others so often since that one had its model. */
export type WeighProgress = (staleness: number, workers: number) => number;

/**
 * A parameter server for which no worker waits for another: the first peer beside its training. Each of the others sends it what it has
 * learned since the last time, and gets its model (docs/comparison.md). Nothing delays the server's own steps, so it takes one for as many
 * of the others' as there are workers: else the model would know little but its samples.
 */
export class AsynchronousServer implements Mixer {
  readonly isAwaited = true;
  readonly #components: MixerComponents;
  readonly #weigh: WeighProgress;
  /** The server's model as it was last given; null before. */
  #given: Int32Array | null = null;
  #taken = 0;
  /** Of these, since it last trained itself. */
  #takenSinceTraining = 0;
  /** Of each peer: `#taken` when it had the model. */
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
    const { values, ...theirs } = await channels.ask(server, model.part(progress));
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

  /** Null where it is this peer. */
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
