/** An exponential moving average that starts at its first value. */
export class MovingAverage {
  /** Null before the first value. */
  value: number | null = null;
  readonly #weight: number;

  /** @param weight The weight of each new value. */
  constructor(weight: number) {
    this.#weight = weight;
  }

  add(value: number): void {
    this.value = this.value === null ? value : this.value + this.#weight * (value - this.value);
  }
}
