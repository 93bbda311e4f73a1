/** The stream that shows progress. On a terminal, the table is redrawn in place. */
export interface ProgressOutput {
  readonly isTTY?: boolean;
  readonly columns?: number;
  write(text: string): unknown;
}
