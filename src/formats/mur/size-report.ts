/** Size statistics for one tensor of a `.mur` file. */
export interface TensorInspection {
  readonly name: string;
  readonly shape: readonly number[];
  /** The fraction of entries that are not pruned. */
  readonly density: number;
  /** The tensor's size in the file, including its codebook. */
  readonly bytes: number;
  readonly bitsPerEntry: number;
  /** The order-0 entropy of the codes: their minimum size if coded independently. Null if there is no codebook. */
  readonly entropyBytes: number | null;
  /** The number of codebook values. Null if there is no codebook. */
  readonly values: number | null;
  readonly coder: string;
}

export interface Inspection {
  readonly model: string;
  readonly fingerprint: string;
  readonly parameters: number;
  readonly density: number;
  readonly bytes: number;
  /** The compression ratio: the model's float32 size divided by the file size. */
  readonly ratio: number;
  readonly tensors: readonly TensorInspection[];
}
