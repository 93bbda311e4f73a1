import { countsOf, entropyBits } from '../../entropy-coding/entropy.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import type { StoredContainer } from './read-container.ts';

/** What a tensor takes in its file, and what it could take. */
export interface TensorInspection {
  readonly name: string;
  readonly shape: readonly number[];
  /** Share of its entries that are not pruned. */
  readonly density: number;
  /** All that the file has of it, codebook included. */
  readonly bytes: number;
  readonly bitsPerEntry: number;
  /** What its codes take at the least if each is written by itself (their order-0 entropy); null in float32. */
  readonly entropyBytes: number | null;
  /** In its codebook; null in float32. */
  readonly values: number | null;
  readonly coder: string;
}

export interface Inspection {
  readonly model: string;
  readonly fingerprint: string;
  readonly parameters: number;
  readonly density: number;
  readonly bytes: number;
  /** Bytes of the model in float32 over those of the file. */
  readonly ratio: number;
  readonly tensors: readonly TensorInspection[];
}

/** Tells where the bytes of a file are. */
export function inspect({ model, fingerprint, bytes, tensors, storage }: StoredContainer): Inspection {
  const { layout } = modelSpecOf(model.topology);
  let kept = 0;
  const inspections = layout.tensors.map(({ name, shape, size }, index): TensorInspection => {
    const tensor = tensors[index]!;
    const coded = !(tensor instanceof Float32Array);
    const counts = coded ? countsOf(tensor.codes) : null;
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
