import { countNonzero, entropyBits, histogramOf } from '../../../src/entropy-coding/entropy.ts';
import type { Inspection, TensorInspection } from '../../../src/formats/mur/size-report.ts';
import { modelSpecOf } from '../../models/model-spec.ts';
import type { StoredContainer } from './read-container.ts';

/** Returns a per-tensor breakdown of the file size. */
export function inspect({ model, fingerprint, bytes, tensors, storage }: StoredContainer): Inspection {
  const { layout } = modelSpecOf(model.topology);
  let kept = 0;
  const inspections = layout.tensors.map(({ name, shape, size }, index): TensorInspection => {
    const tensor = tensors[index]!;
    const coded = !(tensor instanceof Float32Array);
    const counts = coded ? histogramOf(tensor.codes) : null;
    const keptHere = coded ? size - counts![0]! : countNonzero(tensor);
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
