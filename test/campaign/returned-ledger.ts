import type { OriginKey } from '../../src/sum/origin.ts';
import type { VersionVector } from '../../src/sum/version-vector.ts';

/** The expected effect on the residual when a peer receives one of its own earlier updates. */
export type Effect = 'taken out whole' | 'shrinks' | 'none';

/** Tracks which of a peer's earlier updates may still be in its residual. Checkpoints carry it across restarts. */
export class ReturnedLedger {
  readonly #abandoned: Set<OriginKey>;
  readonly #putBack: Set<string>;
  readonly #returned: Set<string>;
  /** For each origin that a merge has replaced, the last of its updates that is not in the residual. */
  readonly #merged: Map<OriginKey, number>;
  /** The version vector of the restored checkpoint. Null after a fresh start, or once the residual was discarded. */
  #restoredAt: VersionVector | null;

  constructor(former: ReturnedLedger | null = null, restoredAt: VersionVector | null = null) {
    this.#abandoned = new Set(former === null ? [] : former.#abandoned);
    this.#putBack = new Set(former === null ? [] : former.#putBack);
    this.#returned = new Set(former === null ? [] : former.#returned);
    this.#merged = new Map(former === null ? [] : former.#merged);
    this.#restoredAt = restoredAt;
  }

  /** Records that `origin` was abandoned, and that its `count` updates after `above` went back into the residual. */
  gaveUp(origin: OriginKey, above: number, count: number): void {
    this.#abandoned.add(origin);
    for (let sequence = above + 1; sequence <= above + count; sequence++) this.#putBack.add(`${origin} ${sequence}`);
  }

  /** Records that a merge in the residual stands for all updates of `origin` after `above`. */
  merged(origin: OriginKey, above: number): void {
    this.#abandoned.add(origin);
    this.#merged.set(origin, above);
  }

  /** The effect of a returned update. Each update has an effect at most once. */
  comesBack(origin: OriginKey, sequence: number): Effect {
    const key = `${origin} ${sequence}`;
    if (sequence > (this.#merged.get(origin) ?? sequence)) {
      this.#merged.set(origin, sequence);
      return 'taken out whole';
    }
    if (this.#putBack.delete(key)) return 'taken out whole';
    if (this.#restoredAt === null || sequence <= this.#restoredAt.get(origin)) return 'none';
    if (this.#abandoned.has(origin) || this.#returned.has(key)) return 'none';
    this.#returned.add(key);
    return 'shrinks';
  }

  /** Records that the residual holds no earlier updates anymore. */
  clear(): void {
    this.#abandoned.clear();
    this.#putBack.clear();
    this.#returned.clear();
    this.#merged.clear();
    this.#restoredAt = null;
  }
}
