import type { Range } from '../../src/sum/delta.ts';

export interface MappedRange extends Range {
  readonly value: number;
}

/** Assigns a number to every position of the model, as a list of ranges. */
export class RangeMap {
  #ranges: MappedRange[];

  constructor(size: number, value: number) {
    this.#ranges = [{ low: 0, high: size, value }];
  }

  set({ low, high }: Range, value: number): void {
    const rest = { low: high, high: Number.POSITIVE_INFINITY };
    this.#ranges = [...this.within({ low: 0, high: low }), { low, high, value }, ...this.within(rest)];
  }

  /** Returns the parts of a range, in order, each with its value. */
  within({ low, high }: Range): MappedRange[] {
    return this.#ranges
      .map((each) => ({ ...each, low: Math.max(low, each.low), high: Math.min(high, each.high) }))
      .filter((each) => each.low < each.high);
  }
}
