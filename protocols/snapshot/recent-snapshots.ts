import { createHash } from 'node:crypto';
import type { OriginKey } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { KEEP_SNAPSHOT_MS, KEPT_SNAPSHOTS, SHARE_SNAPSHOT_MS } from './constants.ts';

/** A snapshot as the replica gives it, and its applied vector, both of one instant. */
export interface MadeSnapshot {
  readonly bytes: Uint8Array;
  readonly vector: readonly (readonly [OriginKey, number])[];
}

export interface KeptSnapshot extends MadeSnapshot {
  /** SHA-256 in hexadecimal. */
  readonly hash: string;
}

/** The snapshots that a source made last: shared by receivers that come together, and kept for those whose stream breaks. */
export class RecentSnapshots {
  readonly #clock: Clock;
  readonly #make: () => Promise<MadeSnapshot>;
  /** The newest last. */
  readonly #kept: { readonly snapshot: KeptSnapshot; madeAtMs: number; forget: () => void }[] = [];
  #making: Promise<KeptSnapshot> | null = null;
  /** How often the replica has gone elsewhere than forward. */
  #moves = 0;
  #closed = false;

  constructor(clock: Clock, make: () => Promise<MadeSnapshot>) {
    this.#clock = clock;
    this.#make = make;
  }

  /** The newest where it is not older than `SHARE_SNAPSHOT_MS`, or else a new one, the same for all who ask meanwhile. */
  async current(): Promise<KeptSnapshot> {
    if (this.#making !== null) return this.#making;
    const newest = this.#kept.at(-1);
    if (newest !== undefined && this.#clock.nowMs() - newest.madeAtMs <= SHARE_SNAPSHOT_MS) return newest.snapshot;
    const making = this.#makeAndKeep(this.#moves).finally(() => {
      if (this.#making === making) this.#making = null;
    });
    this.#making = making;
    return making;
  }

  /** The replica stands elsewhere: what was made before, or is being made, is only for those whose stream breaks. */
  outdate(): void {
    this.#moves++;
    this.#making = null;
    for (const kept of this.#kept) kept.madeAtMs = Number.NEGATIVE_INFINITY;
  }

  /** The snapshot of that hash while it is kept, which this prolongs. */
  find(hash: string): KeptSnapshot | null {
    const kept = this.#kept.find(({ snapshot }) => snapshot.hash === hash);
    if (kept === undefined) return null;
    kept.forget();
    kept.forget = this.#forgetLater(hash);
    return kept.snapshot;
  }

  /** Keeps nothing from now on, and leaves no timer. */
  close(): void {
    this.#closed = true;
    for (const { forget } of this.#kept.splice(0)) forget();
  }

  async #makeAndKeep(moves: number): Promise<KeptSnapshot> {
    const made = await this.#make();
    const hash = createHash('sha256').update(made.bytes).digest('hex');
    const snapshot = { ...made, hash };
    if (this.#closed) return snapshot;
    // The same again where nothing was applied since.
    this.#drop(hash);
    if (this.#kept.length === KEPT_SNAPSHOTS) this.#drop(this.#kept[0]!.snapshot.hash);
    const madeAtMs = moves === this.#moves ? this.#clock.nowMs() : Number.NEGATIVE_INFINITY;
    this.#kept.push({ snapshot, madeAtMs, forget: this.#forgetLater(hash) });
    return snapshot;
  }

  #drop(hash: string): void {
    const at = this.#kept.findIndex(({ snapshot }) => snapshot.hash === hash);
    if (at >= 0) for (const { forget } of this.#kept.splice(at, 1)) forget();
  }

  /** Returns what cancels it. */
  #forgetLater(hash: string): () => void {
    return this.#clock.after(KEEP_SNAPSHOT_MS, () => this.#drop(hash));
  }
}
