/** Collects the files of a data set that are skipped, grouped by reason. */
export class SkippedFiles {
  /**
   * One line per reason. The lines can change during training, because some problems are found when a file is read.
   */
  readonly notes: string[] = [];
  readonly #reasons = new Map<string, { readonly line: number; readonly first: string; count: number }>();

  /** Records a skipped file. The note names the first `example` for each reason, and counts the rest. */
  add(reason: string, example: string): void {
    this.warn(`skipped ${reason}`, example);
  }

  /** Records a problem with a file that is still used. */
  warn(reason: string, example: string): void {
    const known = this.#reasons.getOrInsert(reason, { line: this.notes.length, first: example, count: 0 });
    known.count++;
    const others = known.count === 1 ? '' : ` and ${known.count - 1} more`;
    this.notes[known.line] = `${reason} (${known.first}${others})`;
  }
}
