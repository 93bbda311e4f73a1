import { addInUnits, type Delta } from '../../../src/sum/delta.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';

type Entries = Iterable<readonly [OriginKey, number]>;

export interface ReturnedUpdatesInit {
  readonly restored: boolean;
  readonly abandoned: Entries;
  readonly returned: Entries;
}

/**
 * Corrects the residual when an update that this peer published under an earlier origin comes back from another peer.
 * The update's values may still be in the residual, and must not be published twice. See peer/catch-up/README.md.
 *
 * There are two cases:
 * - The update was put back into the residual when a snapshot was adopted. It is subtracted in full.
 * - The update was published after the checkpoint that this process restored. The restored residual holds only part
 *   of it, so each entry shrinks toward zero by at most the update's value and never changes sign.
 */
export class ReturnedUpdates {
  /** Whether the residual was restored from a checkpoint. */
  readonly restored: boolean;
  /** For each abandoned origin, the sequence number after which its updates are still in the residual. */
  readonly #abandoned: Map<OriginKey, number>;
  /** For each other former origin, the last sequence number that has been subtracted from the residual. */
  readonly #returned: Map<OriginKey, number>;

  constructor({ restored, abandoned, returned }: ReturnedUpdatesInit) {
    this.restored = restored;
    this.#abandoned = new Map(abandoned);
    this.#returned = new Map();
    for (const [origin, to] of returned) if (to > this.#actedUpTo(origin)) this.#returned.set(origin, to);
  }

  get abandoned(): readonly (readonly [OriginKey, number])[] {
    return [...this.#abandoned];
  }

  get returned(): readonly (readonly [OriginKey, number])[] {
    return [...this.#returned];
  }

  /** Records that `origin` was abandoned, and that its updates after `above` were put back into the residual. */
  recordAbandoned(origin: OriginKey, above: number): void {
    this.#abandoned.set(origin, above);
  }

  /** Whether the residual may still contain values that a former origin published at or before `sequence`. */
  mayBeInResidual(origin: OriginKey, sequence: number): boolean {
    return (this.restored || this.#abandoned.has(origin)) && sequence > this.#actedUpTo(origin);
  }

  /**
   * Corrects the residual after update `to` of a former origin is added to the shared sum. The same update can arrive
   * again after adopting a snapshot that lacks it, but it changes the residual only once.
   */
  onReturned(origin: OriginKey, to: number, delta: Delta, residual: Float32Array, unit: number): void {
    if (!this.mayBeInResidual(origin, to)) return;
    if (this.#abandoned.has(origin)) {
      this.#abandoned.set(origin, to);
      addInUnits(residual, delta, -unit);
    } else {
      this.#returned.set(origin, to);
      shrink(residual, delta, unit);
    }
  }

  #actedUpTo(origin: OriginKey): number {
    return this.#abandoned.get(origin) ?? this.#returned.get(origin) ?? 0;
  }
}

/** Shrinks each residual entry toward zero by the delta's value, if both have the same sign. Stops at zero. */
export function shrink(residual: Float32Array, { positions, offset, values }: Delta, unit: number): void {
  for (let k = 0; k < values.length; k++) {
    const index = offset + (positions === null ? k : positions[k]!);
    const value = values[k]! * unit;
    const held = residual[index]!;
    if (value > 0) residual[index] = Math.min(held, Math.max(0, held - value));
    else residual[index] = Math.max(held, Math.min(0, held - value));
  }
}
