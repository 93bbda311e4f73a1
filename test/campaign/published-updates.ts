import type { ArrivedFrame } from '../../peer/accumulator/update-frames.ts';
import { decodeFrame, decodeUpdate } from '../../protocols/updates/frame.ts';
import type { Layout } from '../../src/config/variable-layout.ts';
import type { Delta } from '../../src/sum/delta.ts';
import type { Fingerprint } from '../../src/sum/fingerprint.ts';
import type { OriginKey } from '../../src/sum/origin.ts';

export interface PublishedUpdate {
  readonly from: number;
  readonly to: number;
  readonly delta: Delta;
  /** The cumulative fingerprint attached to the update, if any. */
  readonly fingerprint: Fingerprint | null;
}

/** Records every update published in a simulated swarm, as the ground truth for the checkers. */
export class PublishedUpdates {
  readonly #layout: Layout;
  readonly #unit: number;
  readonly #origins = new Map<OriginKey, PublishedUpdate[]>();
  count = 0;

  constructor(layout: Layout, unit: number) {
    this.#layout = layout;
    this.#unit = unit;
  }

  add({ origin, bytes }: ArrivedFrame): void {
    const frame = decodeFrame(bytes, { layout: this.#layout, nowMs: 0 });
    const { from, to, fingerprint } = frame;
    const updates = this.#origins.get(origin) ?? [];
    this.#origins.set(origin, updates);
    updates.push({ from, to, fingerprint, delta: decodeUpdate(frame, this.#layout, this.#unit) });
    this.count++;
  }

  origins(): IterableIterator<[OriginKey, readonly PublishedUpdate[]]> {
    return this.#origins.entries();
  }

  of(origin: OriginKey): readonly PublishedUpdate[] {
    return this.#origins.get(origin) ?? [];
  }

  /** The initial weights plus every update that a version vector covers, computed independently of the tested code. */
  sum(start: Int32Array, vector: Iterable<readonly [OriginKey, number]>): Int32Array {
    const sum = start.slice();
    for (const [origin, sequence] of vector) {
      for (const { to, delta } of this.of(origin)) if (to <= sequence) addTo(sum, delta);
    }
    return sum;
  }
}

function addTo(sum: Int32Array, { positions, offset, values }: Delta): void {
  for (let k = 0; k < values.length; k++) {
    const index = positions === null ? offset + k : positions[k]!;
    sum[index] = (sum[index]! + values[k]!) | 0;
  }
}
