import { updateCode } from '../../src/codecs/update-codes.ts';
import { lengthOf, partitionRange } from '../../src/sum/delta.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { Publication } from './publisher.ts';

/** The publication, made shorter where it is above the bound: the rest stays in `residual`. */
export function within<T extends Pick<Publication, 'partition' | 'partitions' | 'code' | 'encoded' | 'delta'>>(
  longest: number | null,
  publication: T,
  { layout, unit }: { readonly layout: TensorLayout; readonly unit: number },
): T {
  const length = longest === null ? 0 : lengthOf(publication.delta);
  if (longest === null || length <= longest) return publication;
  const { partition, partitions, code } = publication;
  const magnitudes = publication.encoded.magnitudes.map((each) => Math.max(1, Math.floor((each * longest) / length)));
  const encoded = { ...publication.encoded, magnitudes };
  const range = partitionRange(partition, partitions, layout.size);
  return { ...publication, encoded, delta: updateCode(code).decode(encoded, { layout, range, unit }) };
}
