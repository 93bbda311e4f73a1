import type { ModelPart } from '../../../../protocols/models/messages.ts';
import type { Mixer, MixerComponents } from './mixer.ts';

/** AD-PSGD: a peer averages its model with that of a random other peer, while both keep training. */
export class PairAverages implements Mixer {
  readonly isAwaited = false;
  readonly #components: MixerComponents;

  constructor(components: MixerComponents) {
    this.#components = components;
  }

  async trained(): Promise<void> {
    const { model, channels, others, random } = this.#components;
    const names = others();
    if (names.length === 0) return;
    const own = await model.values();
    const theirs = await channels.request(names[random.below(names.length)]!, model.part(own));
    model.add(halfway(own, theirs.values), theirs);
  }

  async received(theirs: ModelPart): Promise<ModelPart> {
    const { model } = this.#components;
    const own = await model.values();
    model.add(halfway(own, theirs.values), theirs);
    return model.part(own);
  }
}

/** Returns the change that moves `from` halfway to `to`. It rounds toward zero, so the two peers' changes cancel. */
function halfway(from: Int32Array, to: Int32Array): Int32Array {
  const change = new Int32Array(from.length);
  writeHalfway(change, from, to);
  return change;
}

function writeHalfway(into: Int32Array, from: Int32Array, to: Int32Array): void {
  for (let i = 0; i < into.length; i++) into[i] = Math.trunc((to[i]! - from[i]!) / 2);
}
