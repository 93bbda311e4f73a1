import { entropyBits, histogramOf } from '../../entropy-coding/entropy.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import type { StoredContainer } from './read-container.ts';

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

/** Returns a per-tensor breakdown of the file size. */
export function inspect({ model, fingerprint, bytes, tensors, storage }: StoredContainer): Inspection {
  const { layout } = modelSpecOf(model.topology);
  let kept = 0;
  const inspections = layout.tensors.map(({ name, shape, size }, index): TensorInspection => {
    const tensor = tensors[index]!;
    const coded = !(tensor instanceof Float32Array);
    const counts = coded ? histogramOf(tensor.codes) : null;
    const keptHere = coded ? size - counts![0]! : tensor.reduce((kept, value) => kept + (value === 0 ? 0 : 1), 0);
    kept += keptHere;
    return {
      name,
      shape,
      density: keptHere / size,
      bytes: storage[index]!.bytes,
      bitsPerEntry: (8 * storage[index]!.bytes) / size,
      entropyBytes: counts === null ? null : entropyBits(counts, size) / 8,
      values: coded ? tensor.codebook.length : null,
      coder: storage[index]!.coder,
    };
  });
  const { size } = layout;
  const ratio = (4 * size) / bytes;
  return { model: model.name, fingerprint, parameters: size, density: kept / size, bytes, ratio, tensors: inspections };
}
