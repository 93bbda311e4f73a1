import { productOf } from '../../../compression/named/geometry.ts';
import { countNonzero, entropyBits, histogramOf } from '../../../entropy-coding/entropy.ts';
import type { Inspection, TensorInspection } from '../size-report.ts';
import { isFloatType, wordsOf } from './floats.ts';
import { entriesOf, type NamedHeader } from './header.ts';
import type { StoredBlock } from './named-file.ts';

/** Returns a per-tensor breakdown of the size of a file with named tensors. */
export async function inspectNamed(
  model: string,
  file: NamedHeader & { readonly bytes: number; blocks(): AsyncIterable<StoredBlock> },
): Promise<Inspection> {
  const totals = file.tensors.map(() => ({ kept: 0, bytes: 0, entropy: 0, levels: 0, coders: new Set<string>() }));
  for await (const { tensor, encoding, bytes, storedBytes, coded } of file.blocks()) {
    const total = totals[tensor]!;
    const { dtype, shape } = file.tensors[tensor]!;
    if (!isFloatType(dtype)) total.kept = productOf(shape);
    else total.kept += countNonzero(wordsOf(bytes, dtype));
    total.bytes += storedBytes;
    total.coders.add(coded === undefined ? dtype : `${encoding}, ${coded.coder}`);
    if (coded === undefined || encoding === 'sparse') continue;
    total.entropy += entropyBits(histogramOf(coded.codes), coded.codes.length) / 8;
    total.levels = Math.max(total.levels, coded.levels);
  }
  const tensors = file.tensors.map(({ name, shape }, index): TensorInspection => {
    const { kept, bytes, entropy, levels, coders } = totals[index]!;
    const size = Math.max(1, productOf(shape));
    return {
      name,
      shape,
      density: kept / size,
      bytes,
      bitsPerEntry: (8 * bytes) / size,
      entropyBytes: levels === 0 ? null : entropy,
      values: levels === 0 ? null : levels,
      coder: [...coders].join('; '),
    };
  });
  const { fingerprint, bytes } = file;
  const parameters = entriesOf(file);
  const density = totals.reduce((sum, { kept }) => sum + kept, 0) / Math.max(1, parameters);
  return { model, fingerprint, parameters, density, bytes, ratio: (4 * parameters) / bytes, tensors };
}
