/** What of a data set is not used, and why. */
export class LeftOut {
  /** A line for each reason. It changes as more is found: broken files show when they are read. */
  readonly notes: string[] = [];
  readonly #reasons = new Map<string, { readonly line: number; readonly first: string; count: number }>();

  /** @param example its name; that of the first is told */
  add(reason: string, example: string): void {
    this.warn(`left out: ${reason}`, example);
  }

  /** Counts a problem of files that are used nevertheless. */
  warn(reason: string, example: string): void {
    const known = this.#reasons.get(reason) ?? { line: this.notes.length, first: example, count: 0 };
    known.count++;
    this.#reasons.set(reason, known);
    const others = known.count === 1 ? '' : ` and ${known.count - 1} more`;
    this.notes[known.line] = `${reason} (${known.first}${others})`;
  }
}
