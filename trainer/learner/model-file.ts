import type { StoredTensor } from '../../src/compression/coded-tensor.ts';
import { isTrainable, type TensorSlot } from '../../src/config/variable-layout.ts';
import { formatFingerprint, zeroFingerprint } from '../../src/sum/fingerprint.ts';
import type { FileSizer } from '../compression/model/file-size.ts';
import { foldNorms } from '../compression/model/fold-norms.ts';
import type { Dataset } from '../data/dataset.ts';
import { encodeContainer } from '../formats/mur/encode-container.ts';
import type { Usage } from '../formats/mur/usage.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';

/** What a model file has besides its tensors. */
export interface FileHeader extends Pick<Manifest, 'model'> {
  readonly fingerprint: string;
  readonly usage: Usage | undefined;
  /** See `encodeContainer`. */
  readonly coder: string | undefined;
}

export function usageOfData({ task, preparation }: Pick<Dataset, 'task' | 'preparation'>): Usage | undefined {
  return preparation === null ? undefined : { task, preparation };
}

/**
 * Returns a peer's `.mur` file, with its batch norms folded.
 *
 * @param otherTensor Returns a tensor that is not trainable.
 */
export function encodeModelFile(
  { model, fingerprint, usage, coder }: FileHeader,
  learned: readonly StoredTensor[],
  otherTensor: (slot: TensorSlot) => Float32Array,
): Uint8Array {
  const { topology, layout } = modelSpecOf(model.topology);
  const remaining = [...learned];
  const all = layout.tensors.map((slot) => (isTrainable(slot) ? remaining.shift()! : otherTensor(slot)));
  const { tensors, ...folded } = foldNorms({ topology, tensors: all });
  return encodeContainer(
    { model: { name: model.name, ...folded }, fingerprint, tensors, ...(usage && { usage }) },
    coder,
  );
}

/** The size is an upper bound only if some tensors that are not trainable happen to fit into 16 bits. */
export function fileSizer(
  { model }: Pick<Manifest, 'model'>,
  usage: Usage | undefined,
  coder: string | undefined,
): FileSizer {
  const header = { model, fingerprint: formatFingerprint(zeroFingerprint), usage, coder };
  return (learned) => encodeModelFile(header, learned, ({ size }) => new Float32Array(size).fill(Math.PI)).length;
}
