import type { Delta } from '../../src/sum/delta.ts';

/** The relative error of one float32 rounding. */
const ROUNDING = 2 ** -23;

/** Tracks in float64 what a peer's residual should be, from `steps taken = published + residual + damped`. */
export class Ledger {
  readonly residual: Float64Array;
  /** The largest magnitude that each entry has had, which bounds its rounding error. */
  readonly #peaks: Float64Array;
  #entries = 1;

  constructor(size: number) {
    this.residual = new Float64Array(size);
    this.#peaks = new Float64Array(size);
  }

  /** Adds `scale * values` to the expected residual. */
  add(values: Float32Array | Float64Array, scale: number): void {
    this.#entries++;
    for (let i = 0; i < values.length; i++) this.#enter(i, values[i]! * scale);
  }

  addDelta({ positions, offset, values }: Delta, scale: number): void {
    this.#entries++;
    for (let k = 0; k < values.length; k++) {
      this.#enter(positions === null ? offset + k : positions[k]!, values[k]! * scale);
    }
  }

  /** Records that the whole residual was discarded. */
  clear(): void {
    this.residual.fill(0);
  }

  /** Returns the first index at which `residual` differs by more than rounding error, or -1. */
  mismatch(residual: Float32Array): number {
    for (let i = 0; i < residual.length; i++) {
      const allowed = this.#entries * ROUNDING * Math.max(this.#peaks[i]!, Math.abs(residual[i]!));
      if (!(Math.abs(residual[i]! - this.residual[i]!) <= allowed)) return i;
    }
    return -1;
  }

  #enter(index: number, value: number): void {
    const sum = this.residual[index]! + value;
    this.residual[index] = sum;
    const magnitude = Math.max(Math.abs(sum), Math.abs(value));
    if (magnitude > this.#peaks[index]!) this.#peaks[index] = magnitude;
  }
}
