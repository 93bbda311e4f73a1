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

  /** Assigns the values of adjacent, ascending ranges. */
  set(ranges: readonly MappedRange[]): void {
    const rest = { low: ranges.at(-1)!.high, high: Number.POSITIVE_INFINITY };
    this.#ranges = [...this.within({ low: 0, high: ranges[0]!.low }), ...ranges, ...this.within(rest)];
  }

  /** Returns the parts of a range, in order, each with its value. */
  within({ low, high }: Range): MappedRange[] {
    return this.#ranges
      .map((each) => ({ ...each, low: Math.max(low, each.low), high: Math.min(high, each.high) }))
      .filter((each) => each.low < each.high);
  }
}
