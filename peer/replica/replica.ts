import type { Kept } from '../../src/compute/vectors.ts';
import { addInUnits, type Delta } from '../../src/sum/delta.ts';
import { formatFingerprint } from '../../src/sum/fingerprint.ts';
import { writeFloats } from '../../src/sum/fixed-point.ts';
import { isOf, type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import { ReplicatedSum, type SumSnapshot, type Update } from '../../src/sum/replicated-sum.ts';
import type { Standing } from '../../src/sum/version-vector.ts';
import { ReturnedUpdates } from './returned-updates.ts';

/** What of a replica outlives its process. */
export interface ReplicaState {
  readonly sum: SumSnapshot;
  readonly residual: Float32Array;
  /** See `ReturnedUpdates`. */
  readonly givenUp: readonly (readonly [OriginKey, number])[];
  readonly returned: readonly (readonly [OriginKey, number])[];
}

export interface ReplicaInit {
  /** Size of one fixed-point step. */
  readonly unit: number;
  /** To publish under. */
  readonly origin: OriginKey;
  /** Equal at all peers of a run. */
  readonly hashSeed: number;
  /** Sees what is added to S from elsewhere. */
  readonly onApplied?: (origin: OriginKey, delta: Delta) => void;
}

/** An optimizer as the replica sees it. */
export interface StepSource<Input> {
  /** Subtracts one step from the residual. */
  step(input: Input, residual: Float32Array, kept: Kept): void;
  /** The step that it subtracted last. */
  readonly latest: Float32Array;
}

const NO_PAST = { restored: false, givenUp: [], returned: [] };

/**
 * One peer's copy of the model, two vectors of one length: the shared sum S (integers), and `residual` (learned, already
 * multiplied by the contribution factor, not yet published).
 *
 * Invariant: publishing conserves `S * unit + residual` to float rounding. What was not sent, not selected or rounded
 * away stays in `residual`: error feedback and Ako's accumulation in one buffer (docs/algorithm.md, Residual).
 */
export class Replica {
  readonly sum: ReplicatedSum;
  readonly residual: Float32Array;
  readonly unit: number;
  #origin: OriginKey;
  readonly #peer: PeerName;
  readonly #onApplied: (origin: OriginKey, delta: Delta) => void;
  #past = new ReturnedUpdates(NO_PAST);

  /** Takes over `start`. */
  constructor(start: Int32Array, init: ReplicaInit) {
    this.sum = new ReplicatedSum(start, init.hashSeed);
    this.residual = new Float32Array(start.length);
    this.unit = init.unit;
    this.#origin = init.origin;
    this.#peer = peerOf(init.origin);
    this.#onApplied = init.onApplied ?? (() => {});
  }

  /** Under which this peer publishes. */
  get origin(): OriginKey {
    return this.#origin;
  }

  /** Goes on where an earlier process of this peer stood, under another origin. */
  restore({ sum, residual, givenUp, returned }: ReplicaState): void {
    this.sum.adopt(sum);
    this.residual.set(residual);
    // What was in S when the checkpoint was made had left `residual` by then.
    const inSum = sum.vector.filter(([origin]) => this.isFormer(origin));
    this.#past = new ReturnedUpdates({ restored: true, givenUp, returned: [...returned, ...inSum] });
  }

  /** Nothing is copied. */
  state(): ReplicaState {
    const { sum, residual } = this;
    const { givenUp, returned } = this.#past;
    return { sum: sum.snapshot(), residual, givenUp, returned };
  }

  /** Adds an update from elsewhere to S; one of this peer's own past also acts on `residual`. Tells how it stood. */
  apply(update: Update): Standing {
    const { origin, to, delta } = update;
    const standing = this.sum.apply(update);
    if (standing === 'next') this.#onApplied(origin, delta);
    if (standing === 'next' && this.isFormer(origin)) {
      this.#past.comesBack(origin, to, delta, this.residual, this.unit);
    }
    return standing;
  }

  /**
   * Puts another peer's sum in the place of this one. Where it holds own updates that may be in `residual` still, nobody
   * can tell them from the rest of it: `residual` goes, or they would be published twice. Tells whether it went.
   */
  adopt(snapshot: SumSnapshot): boolean {
    const holdsResidual = snapshot.vector.some(
      ([origin, sequence]) => this.isFormer(origin) && this.#past.mayBeResidual(origin, sequence),
    );
    this.sum.adopt(snapshot);
    if (holdsResidual) this.discardResidual();
    return holdsResidual;
  }

  /** Drops everything that has not been published, including updates of earlier processes that were put back. */
  discardResidual(): void {
    this.residual.fill(0);
    this.#past = new ReturnedUpdates(NO_PAST);
  }

  /**
   * Gives up what this peer published and the sum adopted lacks, and goes on under another origin.
   * @param above beyond this sequence it goes back into `residual`
   * @param deltas the updates beyond
   */
  giveUp(above: number, deltas: readonly Delta[], next: OriginKey): void {
    for (const delta of deltas) addInUnits(this.residual, delta, this.unit);
    this.#past.gaveUp(this.#origin, above);
    this.#origin = next;
  }

  /** S and what is applied, at this instant. */
  sumState() {
    const { sum } = this;
    const fingerprint = sum.fingerprint();
    return {
      values: sum.values.slice(),
      vector: [...sum.vector.entries()],
      fingerprint: formatFingerprint(fingerprint),
      fingerprintHolds: sum.holds(fingerprint),
    };
  }

  get size(): number {
    return this.residual.length;
  }

  /**
   * Has an optimizer take one step into `residual`.
   * @param kept the entries that learn; the gradients of the others would never stop pushing, and swamp everything (docs/algorithm.md, Small replicas)
   */
  learn<Input>(optimizer: StepSource<Input>, input: Input, kept: Kept = null): void {
    optimizer.step(input, this.residual, kept);
  }

  /** Moves exactly the decoded values of an own update from `residual` into S, and tells its sequence. */
  publish(delta: Delta): number {
    const from = this.sum.vector.get(this.origin);
    this.sum.apply({ origin: this.origin, from, to: from + 1, delta });
    addInUnits(this.residual, delta, -this.unit);
    return from + 1;
  }

  /** Whether an earlier process of this peer published under it: such updates act on `residual`, too. */
  isFormer(origin: OriginKey): boolean {
    return origin !== this.#origin && isOf(origin, this.#peer);
  }

  /** Writes S in float32 over `into`. */
  shared(into: Float32Array): void {
    writeFloats(into, this.sum.values, this.unit);
  }
}
