import type { Numbers } from '../data/arrays/npy-array.ts';

/** Input samples for inference. */
export interface InputSamples {
  readonly count: number;
  /** Returns a sample's file name or row number. */
  name(index: number): string;
  /** The IDs for CSV output. The default is `name`, under the header `row`. */
  readonly ids?: SampleIds | undefined;
  /** Writes a preprocessed sample into a batch. Returns false if the sample is empty or unreadable. */
  read(index: number, into: Float32Array, offset: number): boolean;
  /** Returns a sample's target in the task's encoding, or null if it has none. */
  right(index: number): readonly number[] | null;
  /** Notes on skipped data. The list grows as samples are read. */
  readonly notes: readonly string[];
  /** Values that do not fit what the model was trained on. */
  readonly warnings?: readonly string[];
}

export interface SampleIds {
  /** The column's header. */
  readonly name: string;
  readonly values: readonly string[];
}

/** The numbers of samples of one size, before preprocessing. */
export interface RawSamples {
  readonly count: number;
  valuesOf(index: number): Numbers;
}

/** Returns the samples whose numbers are concatenated in `values`. */
export function splitSamples(values: Numbers, size: number): RawSamples {
  return { count: values.length / size, valuesOf: (index) => values.subarray(index * size, (index + 1) * size) };
}
