import type { ModelPart } from '../../../protocols/models/messages.ts';
import { addTo } from '../../../src/sum/delta.ts';
import { isWithin, MAX_MAGNITUDE } from '../../../src/sum/fixed-point.ts';
import type { Identity } from '../../../src/sum/identity.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import type { Inbox } from '../../feeds/inbox.ts';
import type { ReplicaHost } from '../../replica/replica-host.ts';

export interface OwnModelComponents {
  readonly replica: Pick<ReplicaHost, 'sumState'>;
  readonly inbox: Pick<Inbox, 'acceptPrivate'>;
  readonly identity: Pick<Identity, 'origin'>;
  readonly swarm: { readonly own: number };
}

interface Change {
  readonly origin: OriginKey;
  readonly sequence: number;
  readonly delta: Int32Array;
}

/** The model that this peer alone has, in fixed point: what its replica holds, and what it is still to take. */
export class OwnModel {
  readonly #components: OwnModelComponents;
  /** Changes so far, by whose model they came from. */
  readonly #sequences = new Map<OriginKey, number>();
  #waiting: Change[] = [];

  constructor(components: OwnModelComponents) {
    this.#components = components;
  }

  /** A copy, as it stands between two rounds. */
  async values(): Promise<Int32Array> {
    const { values, vector } = await this.#components.replica.sumState();
    const applied = new Map(vector);
    this.#waiting = this.#waiting.filter(({ origin, sequence }) => (applied.get(origin) ?? 0) < sequence);
    for (const { delta } of this.#waiting) addTo(values, delta);
    return values;
  }

  /** Has the replica take a change before its next round. What goes too far is cut: no update may do it. */
  add(change: Int32Array, { origin }: Pick<ModelPart, 'origin'>): void {
    const sequence = (this.#sequences.get(origin) ?? 0) + 1;
    this.#sequences.set(origin, sequence);
    const delta = isWithin(change) ? change : change.map(bounded);
    this.#components.inbox.acceptPrivate(origin, sequence, delta);
    this.#waiting.push({ origin, sequence, delta });
  }

  /** A part of it as others are told it; all where no fragment is named. */
  part(values: Int32Array, fragment = 0, fragments = 1): ModelPart {
    const { identity, swarm } = this.#components;
    const chosen = fragments === 1 ? values : everyNth(values, fragment, fragments);
    return { origin: identity.origin, samples: swarm.own, fragment, fragments, values: chosen };
  }
}

function bounded(value: number): number {
  return Math.max(-MAX_MAGNITUDE, Math.min(MAX_MAGNITUDE, value));
}

/** Every so many-th entry, from one of them on. */
function everyNth(values: Int32Array, first: number, step: number): Int32Array {
  const chosen = new Int32Array(Math.ceil((values.length - first) / step));
  for (let i = 0; i < chosen.length; i++) chosen[i] = values[first + i * step]!;
  return chosen;
}
