import { sameBits } from '../../../src/support/bytes.ts';
import { sampleEntries } from '../guards/step-size.ts';

/** The largest change of an entry, and the root mean square of the weights before and after. */
type ChangeSize = Readonly<Record<'largest' | 'rmsBefore' | 'rmsAfter', number>>;

/** The change from a chunk of the handed-out weights to an upload, for the guards to measure and correct. */
export class ChunkChange {
  readonly offset: number;
  readonly length: number;
  readonly #before: Float32Array;
  readonly #after: Float32Array;

  constructor(before: Float32Array, after: Float32Array, offset: number) {
    this.offset = offset;
    this.length = after.length;
    this.#before = before;
    this.#after = after;
  }

  get isZero(): boolean {
    return sameBits(this.#before, this.#after);
  }

  at(index: number): number {
    return this.#after[index]! - this.#before[index]!;
  }

  /** Measures a sample of the entries. If most of that is unchanged, it may miss those that train, so all are measured. */
  measure(): ChangeSize {
    const [from, to] = [Float32Array.from(sampleEntries(this.#before)), Float32Array.from(sampleEntries(this.#after))];
    const changed = to.filter((value, k) => value !== from[k]).length;
    return 2 * changed >= to.length || this.isZero ? sizeOf(from, to) : sizeOf(this.#before, this.#after);
  }

  /** Takes the change out of the upload. */
  discard(): void {
    this.#after.set(this.#before);
  }

  /** Scales the change in the upload. */
  scale(factor: number): void {
    const [before, after] = [this.#before, this.#after];
    for (let i = 0; i < after.length; i++) after[i] = before[i]! + factor * (after[i]! - before[i]!);
  }
}

function sizeOf(before: Float32Array, after: Float32Array): ChangeSize {
  let [largest, squaresBefore, squaresAfter] = [0, 0, 0];
  for (let i = 0; i < after.length; i++) {
    largest = Math.max(largest, Math.abs(after[i]! - before[i]!));
    squaresBefore += before[i]! ** 2;
    squaresAfter += after[i]! ** 2;
  }
  const rmsOf = (squares: number) => Math.sqrt(squares / after.length);
  return { largest, rmsBefore: rmsOf(squaresBefore), rmsAfter: rmsOf(squaresAfter) };
}
