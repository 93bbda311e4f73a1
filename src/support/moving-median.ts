/** The median of the latest values. Unlike a moving average, it ignores a few outliers, however large. */
export class MovingMedian {
  readonly #length: number;
  #values: number[] = [];

  /** @param length The number of values to keep. */
  constructor(length: number) {
    this.#length = length;
  }

  /** The upper median, or null before the first value. */
  get value(): number | null {
    return this.#values.toSorted((a, b) => a - b)[this.#values.length >> 1] ?? null;
  }

  /** Whether the window holds as many values as it can. */
  get isFull(): boolean {
    return this.#values.length === this.#length;
  }

  add(value: number): void {
    this.#values = [...this.#values, value].slice(-this.#length);
  }
}
