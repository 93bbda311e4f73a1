import { MAX_FRAGMENTS, type ModelPart } from '../../../../protocols/models/messages.ts';
import { MAX_PEERS } from '../../../../src/config/swarm-config.ts';
import { parameterValues } from '../../../../src/methods/parameters.ts';
import type { PeerName } from '../../../../src/sum/origin.ts';
import { isFailure } from '../../../../src/support/errors.ts';
import type { Mixer, MixerComponents } from './mixer.ts';

export const DIVSHARE_PARAMETERS = {
  fragments: { default: 10, min: 1, max: MAX_FRAGMENTS, isInteger: true },
  /** The receivers of each fragment. With 0, there are `log2(n)`. */
  receivers: { default: 0, min: 0, max: MAX_PEERS, isInteger: true },
};

/**
 * DivShare: after each round, a peer averages its model with the fragments that it has received. It sends each fragment
 * of its own model to a few random peers in the background.
 */
export class FragmentAverages implements Mixer {
  readonly isAwaited = false;
  readonly #components: MixerComponents;
  /** The latest version of each fragment from each peer. */
  readonly #arrived = new Map<string, ModelPart>();
  #queue: { readonly to: PeerName; readonly part: ModelPart }[] = [];
  #isSending = false;

  constructor(components: MixerComponents) {
    this.#components = components;
  }

  async trained(): Promise<void> {
    const { model, others, random, exchange } = this.#components;
    const { fragments, receivers: wanted } = parameterValues(exchange, DIVSHARE_PARAMETERS);
    const own = await model.values();
    const names = [...others()];
    const receivers = wanted || Math.round(Math.log2(names.length + 1));
    // Replace the queue, because any unsent fragments are now out of date.
    this.#queue = random.shuffle(
      Array.from({ length: fragments }, (_, fragment) => model.part(own, fragment, fragments)).flatMap((part) =>
        random
          .shuffle(names)
          .slice(0, receivers)
          .map((to) => ({ to, part })),
      ),
    );
    void this.#send();
    const arrived = [...this.#arrived.values()];
    this.#arrived.clear();
    const last = arrived.at(-1);
    if (last !== undefined) model.add(towardsMean(own, arrived), last);
  }

  async received(part: ModelPart): Promise<null> {
    this.#arrived.set(`${part.origin} ${part.fragment}`, part);
    return null;
  }

  async #send(): Promise<void> {
    if (this.#isSending) return;
    this.#isSending = true;
    for (let next = this.#queue.pop(); next !== undefined; next = this.#queue.pop()) {
      await this.#components.channels.send(next.to, next.part).catch((error) => {
        if (!isFailure(error)) throw error;
      });
    }
    this.#isSending = false;
  }
}

/** Returns the change that moves each entry of `own` to its mean with the received fragments. */
function towardsMean(own: Int32Array, parts: readonly ModelPart[]): Int32Array {
  const sums = Float64Array.from(own);
  const counts = new Uint32Array(own.length).fill(1);
  for (const { fragment, fragments, values } of parts) {
    for (let at = fragment, i = 0; at < own.length; at += fragments, i++) {
      sums[at]! += values[i]!;
      counts[at]!++;
    }
  }
  const change = new Int32Array(own.length);
  for (let i = 0; i < change.length; i++) change[i] = Math.round(sums[i]! / counts[i]!) - own[i]!;
  return change;
}
