/** Stores the location of each row in its file, such as "line 12". Consecutive line numbers are run-length encoded. */
export class RowPlaces {
  count = 0;
  readonly #runs: { row: number; prefix: string; first: number; suffix: string }[] = [];

  push(place: string): void {
    const row = this.count++;
    if (this.#runs.length === 0 || this.#format(this.#runs.length - 1, row) !== place) this.#startRun(row, place);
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
