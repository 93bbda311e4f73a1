/** Data that a network is asked about. */
export interface NewSamples {
  readonly count: number;
  /** Of a file, or the number of a row. */
  name(index: number): string;
  /** What identifies samples in CSV output. Without it they go by `name`, as rows. */
  readonly ids?: SampleIds | undefined;
  /** Writes a sample as the network takes it; false where it is broken. */
  read(index: number, into: Float32Array, offset: number): boolean;
  /** What the data say is right of it, as tasks take it; null where they say nothing. */
  right(index: number): readonly number[] | null;
  /** What was left out, a line each; it grows as samples are read. */
  readonly notes: readonly string[];
  /** Values that do not fit what the model was trained on. */
  readonly warnings?: readonly string[];
}

export interface SampleIds {
  /** The column's header. */
  readonly name: string;
  readonly values: readonly string[];
}
