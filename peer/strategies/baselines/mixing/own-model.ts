import type { ModelPart } from '../../../../protocols/models/messages.ts';
import { addTo } from '../../../../src/kernels/elementwise.ts';
import { isWithin, MAX_MAGNITUDE } from '../../../../src/sum/fixed-point.ts';
import type { Identity } from '../../../../src/sum/identity.ts';
import type { OriginKey } from '../../../../src/sum/origin.ts';
import type { Clock } from '../../../../src/system/clock.ts';
import type { AccumulatorHost } from '../../../accumulator/accumulator-host.ts';
import type { Inbox } from '../../../feeds/inbox.ts';
import { denseFrame } from '../../local-frames.ts';

export interface OwnModelComponents {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly accumulator: Pick<AccumulatorHost, 'sumState'>;
  readonly inbox: Pick<Inbox, 'acceptPrivate'>;
  readonly identity: Pick<Identity, 'origin'>;
  readonly swarm: { readonly own: number };
}

interface Change {
  readonly origin: OriginKey;
  readonly sequence: number;
  readonly delta: Int32Array;
}

/** A peer's private model in fixed point: the accumulator's weights plus the changes that are still queued for it. */
export class OwnModel {
  readonly #components: OwnModelComponents;
  /** The number of changes so far from each origin. */
  readonly #sequences = new Map<OriginKey, number>();
  #waiting: Change[] = [];

  constructor(components: OwnModelComponents) {
    this.#components = components;
  }

  /** Returns a copy of the weights, including the queued changes. */
  async values(): Promise<Int32Array> {
    const { values, vector } = await this.#components.accumulator.sumState();
    const applied = new Map(vector);
    this.#waiting = this.#waiting.filter(({ origin, sequence }) => (applied.get(origin) ?? 0) < sequence);
    for (const { delta } of this.#waiting) addTo(values, delta);
    return values;
  }

  /** Queues a change for the accumulator's next round. Values are clamped to the bounds of an update. */
  add(change: Int32Array, { origin }: Pick<ModelPart, 'origin'>): void {
    const sequence = (this.#sequences.get(origin) ?? 0) + 1;
    this.#sequences.set(origin, sequence);
    const delta = isWithin(change) ? change : change.map(bounded);
    const { clock, inbox } = this.#components;
    const header = { from: sequence - 1, to: sequence, samples: 0, publishedAtMs: clock.nowMs(), residualMs: 0 };
    inbox.acceptPrivate(origin, denseFrame(delta, header));
    this.#waiting.push({ origin, sequence, delta });
  }

  /** Builds the message for one fragment of `values`. By default, the fragment is the whole model. */
  part(values: Int32Array, fragment = 0, fragments = 1): ModelPart {
    const { identity, swarm } = this.#components;
    const chosen = fragments === 1 ? values : everyNth(values, fragment, fragments);
    return { origin: identity.origin, samples: swarm.own, fragment, fragments, values: chosen };
  }
}

function bounded(value: number): number {
  return Math.max(-MAX_MAGNITUDE, Math.min(MAX_MAGNITUDE, value));
}

/** Returns every `step`-th entry, starting at index `first`. */
function everyNth(values: Int32Array, first: number, step: number): Int32Array {
  const chosen = new Int32Array(Math.ceil((values.length - first) / step));
  for (let i = 0; i < chosen.length; i++) chosen[i] = values[first + i * step]!;
  return chosen;
}
