import type { RowBatch } from './table-rows.ts';

/** Stores the location of each row in its file, such as "line 12". Consecutive line numbers are run-length encoded. */
export class RowPlaces {
  count = 0;
  readonly #runs: { row: number; prefix: string; first: number; suffix: string }[] = [];

  /** Adds the rows of a batch. Their numbers ascend, so a run that reaches one row includes all rows before it. */
  append({ rows, placeOf }: RowBatch): void {
    const first = this.count;
    const continues = (at: number) => this.#format(this.#runs.length - 1, first + at) === placeOf(rows[at]!);
    for (let at = 0; at < rows.length; at++) {
      if (this.#runs.length === 0 || !continues(at)) this.#startRun(first + at, placeOf(rows[at]!));
      for (let step = 1; at + step < rows.length && continues(at + step); step *= 2) at += step;
    }
    this.count += rows.length;
  }

  at(row: number): string {
    let low = 0;
    let high = this.#runs.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (this.#runs[middle]!.row <= row) low = middle;
      else high = middle - 1;
    }
    return this.#format(low, row);
  }

  #startRun(row: number, place: string): void {
    const [, prefix = place, digits, suffix = ''] = /^(.*?\b(?:line|row|record) )(\d+)(.*)$/s.exec(place) ?? [];
    this.#runs.push({ row, prefix, first: Number(digits), suffix });
  }

  #format(run: number, row: number): string {
    const { row: start, prefix, first, suffix } = this.#runs[run]!;
    return Number.isNaN(first) ? prefix : `${prefix}${first + row - start}${suffix}`;
  }
}
