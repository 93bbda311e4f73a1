import { addTo } from '../kernels/elementwise.ts';
import { addIntegerEntries } from '../kernels/scatter.ts';
import { Carries } from './carries.ts';
import type { Delta } from './delta.ts';
import { addFingerprints, type Fingerprint, LinearHash, sameFingerprint, zeroFingerprint } from './fingerprint.ts';
import type { OriginKey } from './origin.ts';
import { type UpdateOrder, VersionVector } from './version-vector.ts';

/** What is left to record once a job has added a delta to the values. */
export interface Addition {
  readonly fingerprint: Fingerprint;
  /** See `Carries.entries`. */
  readonly carries: readonly (readonly [number, number])[];
}

export interface AddedDelta extends Delta {
  /** Set if a job has added the delta to the shared sum, and has subtracted an own one from the residual. */
  readonly added?: Addition;
}

/** The updates of one origin with sequence numbers in `(from, to]`, as a delta to add to the shared sum. */
export interface Update {
  readonly origin: OriginKey;
  /** Sequence number just before the first update. */
  readonly from: number;
  /** Sequence number of the last update. Equals `from + 1` unless several updates were merged. */
  readonly to: number;
  readonly delta: AddedDelta;
}

/** The state of the shared sum at one instant. `vector` and `fingerprints` list the same origins. */
export interface SumSnapshot {
  /** The shared weights, one fixed-point integer per parameter. */
  readonly values: Int32Array;
  /** The version vector: the highest applied sequence number of each origin. */
  readonly vector: readonly (readonly [OriginKey, number])[];
  /** For each origin, the hash of the sum of its applied updates. */
  readonly fingerprints: readonly (readonly [OriginKey, Fingerprint])[];
  /** See `Carries.entries`. Omitted if there are none. */
  readonly carries?: readonly (readonly [number, number])[];
}

/**
 * The shared sum: the initial weights plus every published update exactly once, in any order. It uses integer
 * arithmetic, so two peers that have applied the same updates hold identical bits. See src/sum/README.md.
 */
export class ReplicatedSum {
  /** The shared weights, one fixed-point integer per parameter. Only this class and the job of an `AddedDelta` may modify them. */
  readonly values: Int32Array;
  readonly vector = new VersionVector();
  /** Null if the values wrap around at 32 bits. */
  readonly carries: Carries | null;
  readonly #hash: LinearHash;
  readonly #start: Fingerprint;
  readonly #origins = new Map<OriginKey, Fingerprint>();

  /** Takes ownership of `start`, the initial weights. `hashSeed` must be the same on all peers of a run. */
  constructor(start: Int32Array, hashSeed: number, hasCarries = false) {
    this.carries = hasCarries ? new Carries() : null;
    this.values = start;
    this.#hash = new LinearHash(hashSeed);
    this.#start = this.#hash.ofVector(start);
  }

  /** Applies the update if it is the next one from its origin, and ignores it otherwise. Returns which case applied. */
  apply(update: Update): UpdateOrder {
    const order = this.vector.classify(update.origin, update.from, update.to);
    if (order !== 'next') return order;
    const { added } = update.delta;
    if (added !== undefined) for (const [index, direction] of added.carries) this.carries?.add(index, direction);
    else {
      addDelta(this.values, update.delta, this.carries);
    }
    this.#origins.set(
      update.origin,
      addFingerprints(this.originFingerprint(update.origin), added?.fingerprint ?? this.#hash.ofDelta(update.delta)),
    );
    this.vector.advance(update.origin, update.to);
    return order;
  }

  /** Adds a delta without recording an update. The caller has to take it back before anything else uses the sum. */
  shift(delta: Delta): void {
    addDelta(this.values, delta, this.carries);
  }

  /** Replaces this sum with another peer's snapshot. Both must have the same initial weights. */
  adopt({ values, vector, fingerprints, carries = [] }: SumSnapshot): void {
    // A large snapshot is decoded in place.
    if (values !== this.values) this.values.set(values);
    this.carries?.replace(carries);
    this.vector.replace(vector);
    this.#origins.clear();
    for (const [origin, fingerprint] of fingerprints) this.#origins.set(origin, fingerprint);
  }

  /** Returns a snapshot for another peer to adopt. The values are not copied. */
  snapshot(): SumSnapshot {
    const carries = this.carries?.entries() ?? [];
    const origins = { vector: [...this.vector.entries()], fingerprints: [...this.#origins] };
    return { values: this.values, ...origins, ...(carries.length > 0 && { carries }) };
  }

  /** Returns the hash of the sum of all applied updates from one origin. */
  originFingerprint(origin: OriginKey): Fingerprint {
    return this.#origins.get(origin) ?? zeroFingerprint;
  }

  /** Computes the fingerprint of the shared weights, in O(parameters) time. */
  fingerprint(): Fingerprint {
    return this.#hash.ofVector(this.values);
  }

  /** Checks that the fingerprint equals the hash of the initial weights plus the fingerprints of all origins. */
  isConsistent(fingerprint = this.fingerprint()): boolean {
    let expected = this.#start;
    for (const part of this.#origins.values()) expected = addFingerprints(expected, part);
    return sameFingerprint(fingerprint, expected);
  }
}

export function addDelta(values: Int32Array, delta: Delta, carries: Carries | null): void {
  const { positions, offset, values: added } = delta;
  if (positions === null) {
    carries?.addDense(values, delta);
    addTo(values.subarray(offset, offset + added.length), added);
    return;
  }
  addIntegerEntries(values.subarray(offset), positions, added, (at, direction) => carries?.add(offset + at, direction));
}
