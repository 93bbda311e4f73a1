import {
  Accumulator,
  type AccumulatorInit,
  type AccumulatorState,
} from '../../peer/accumulator/vectors/accumulator.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { type OriginKey, peerOf } from '../../src/sum/origin.ts';
import type { SumSnapshot, Update } from '../../src/sum/replicated-sum.ts';
import { type UpdateOrder, VersionVector } from '../../src/sum/version-vector.ts';
import { Ledger } from './ledger.ts';
import { ReturnedLedger } from './returned-ledger.ts';

/** The expected content of a checkpoint, recorded when it was written. */
export interface CheckpointNote {
  readonly vector: VersionVector;
  readonly residual: Float32Array;
  readonly past: ReturnedLedger;
}

export interface Audit {
  /** The checkpoints of all processes of one simulated peer. */
  readonly checkpoints: CheckpointNote[];
  /** Called as soon as a violation is found. */
  readonly found: (problem: string) => void;
}

/** An accumulator that keeps an independent record of its residual and of the updates it applies. */
export class AuditedAccumulator extends Accumulator {
  readonly ledger: Ledger;
  readonly start: Int32Array;
  /** The expected total of the version vector, counted from the applied updates. */
  appliedTotal = 0;
  readonly #audit: Audit;
  #past = new ReturnedLedger();
  /** The version vector's total before the latest snapshot was adopted. It must be regained before the next step. */
  #totalBefore = 0;

  constructor(start: Int32Array, init: AccumulatorInit, audit: Audit) {
    super(start.slice(), init);
    this.start = start;
    this.ledger = new Ledger(start.length);
    this.#audit = audit;
  }

  override restore(state: AccumulatorState): void {
    super.restore(state);
    const vector = new VersionVector(state.sum.vector);
    this.appliedTotal = vector.total();
    const made = this.#audit.checkpoints.filter((note) => note.vector.equals(vector)).at(-1);
    if (made === undefined) {
      this.#audit.found('restored a checkpoint that was never written');
    } else {
      this.ledger.add(made.residual, 1);
      this.#past = new ReturnedLedger(made.past, vector);
    }
  }

  override state(): AccumulatorState {
    const state = super.state();
    const vector = new VersionVector(state.sum.vector);
    this.#audit.checkpoints.push({ vector, residual: this.residual.slice(), past: new ReturnedLedger(this.#past) });
    return state;
  }

  override accumulate(change: Float32Array, factor: number): void {
    // Only the peer that is behind may adopt a snapshot, or two peers could swap snapshots forever.
    if (this.sum.vector.total() < this.#totalBefore) this.#audit.found('adopting a snapshot lost updates');
    this.#totalBefore = 0;
    super.accumulate(change, factor);
    this.ledger.add(change, factor);
  }

  override publish(delta: Delta): number {
    const sequence = super.publish(delta);
    this.ledger.addDelta(delta, -this.unit);
    this.appliedTotal++;
    return sequence;
  }

  override apply(update: Update): UpdateOrder {
    const { origin, from, to, delta } = update;
    const before = this.#isReturnedUpdates(origin) ? this.residual.slice() : null;
    const order = super.apply(update);
    if (order !== 'next') return order;
    this.appliedTotal += to - from;
    if (before !== null) this.#enterReturned(before, origin, to, delta);
    return order;
  }

  override adopt(snapshot: SumSnapshot): boolean {
    const had = this.residual.some((value) => value !== 0);
    this.#totalBefore = this.sum.vector.total();
    const isDropped = super.adopt(snapshot);
    this.appliedTotal = new VersionVector(snapshot.vector).total();
    if (!had || this.residual.some((value) => value !== 0)) return isDropped;
    // The residual may only be discarded if the snapshot could contain an unknown part of it.
    if (!snapshot.vector.some(([origin]) => this.#isReturnedUpdates(origin))) {
      this.#audit.found('the residual was discarded unnecessarily');
    }
    this.ledger.clear();
    this.#past.clear();
    return isDropped;
  }

  override abandonOrigin(above: number, putBack: Iterable<Delta>, next: OriginKey): void {
    const deltas = [...putBack];
    const { origin } = this;
    super.abandonOrigin(above, deltas, next);
    for (const delta of deltas) this.ledger.addDelta(delta, this.unit);
    this.#past.gaveUp(origin, above, deltas.length);
    if (!this.holdsMerge || deltas.length > 0) return;
    // A merge writes the residual in place.
    this.ledger.clear();
    this.ledger.add(this.residual, 1);
    this.#past.merged(origin, above);
  }

  override abandonFormer(origin: OriginKey, above: number): void {
    super.abandonFormer(origin, above);
    this.#past.merged(origin, above);
  }

  #isReturnedUpdates(origin: OriginKey): boolean {
    return origin !== this.origin && peerOf(origin) === peerOf(this.origin);
  }

  #enterReturned(before: Float32Array, origin: OriginKey, sequence: number, delta: Delta): void {
    const effect = this.#past.comesBack(origin, sequence);
    if (effect === 'taken out whole') this.ledger.addDelta(delta, -this.unit);
    else if (effect === 'shrinks') this.ledger.add(shrinkage(before, delta, this.unit), 1);
  }
}

/** The change that moves each residual entry toward zero by at most the delta's value (see peer/catch-up/README.md). */
function shrinkage(residual: Float32Array, { positions, offset, values }: Delta, unit: number): Float64Array {
  const moved = new Float64Array(residual.length);
  for (let k = 0; k < values.length; k++) {
    const index = positions === null ? offset + k : positions[k]!;
    const value = values[k]! * unit;
    const held = residual[index]!;
    if (held * value > 0) moved[index] = -Math.sign(held) * Math.min(Math.abs(held), Math.abs(value));
  }
  return moved;
}
