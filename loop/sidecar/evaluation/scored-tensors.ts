import type { Region } from '../../../peer/accumulator/region.ts';
import type { ReadableBytes } from '../../../src/support/spool.ts';
import { type ModelLayout, type ModelTensor, sortedByName } from '../model-layout.ts';
import { type KeptModel, untrainedOf } from './best-model-file.ts';
import { byteLengthOf, lookupIn } from './stored-tensors.ts';

/** A larger local buffer of integers is a quantized base model, which never changes. */
const MAX_LOCAL_INTEGER_BYTES = 2 ** 22;

/** What a loop reports about its tensors that are not trainable. */
export interface UntrainedTensors {
  readonly tensors: readonly ModelTensor[];
  /** The names of those that are new or have changed since the peer joined. */
  readonly changed: readonly string[];
}

/** The tensors that may differ from one evaluation to the next, apart from the trainable ones. */
export interface ScoredTensors {
  /** All participants evaluate those of one peer. */
  readonly shared: readonly ModelTensor[];
  /** Each participant evaluates its own. */
  readonly local: readonly ModelTensor[];
}

export function scoredTensorsOf({ tensors, changed }: UntrainedTensors, { smallBuffers }: ModelLayout): ScoredTensors {
  const [sorted, names] = [sortedByName(tensors), new Set(changed)];
  const mayChange = (tensor: ModelTensor) =>
    tensor.precision !== 'integer' || byteLengthOf([tensor]) <= MAX_LOCAL_INTEGER_BYTES;
  return {
    shared: sorted.filter(({ name, role }) => role !== 'local' && (smallBuffers.has(name) || names.has(name))),
    local: sorted.filter((tensor) => tensor.role === 'local' && mayChange(tensor)),
  };
}

/** How to put a kept model back into the loop. */
export interface Restoration {
  /** The tensors to overwrite, and the bytes of each. */
  readonly names: readonly string[];
  readonly parts: readonly ReadableBytes[];
}

/**
 * Returns null if a shared tensor has changed whose value at the time of the evaluation is unknown. A local tensor that
 * has been added or resized since, such as a cache, stays as it is.
 *
 * @param constants The initial values, which a tensor still had if it changed only after the evaluation.
 */
export function restorationOf(
  kept: KeptModel,
  untrained: UntrainedTensors,
  model: ModelLayout,
  constants: Region | undefined,
): Restoration | null {
  const { shared, local } = scoredTensorsOf(untrained, model);
  const trainable = model.trainable.tensors;
  const smallBuffers = shared.filter(({ name }) => model.smallBuffers.has(name));
  const inKept = lookupIn({ tensors: [...trainable, ...untrainedOf(kept, smallBuffers)], content: kept.content });
  // A file of version 1 lacks tensors even if they had changed.
  const hasInitial = constants !== undefined && typeof kept.untrained !== 'string';
  const initial = hasInitial ? lookupIn({ tensors: model.constants.tensors, content: constants.content }) : lookupIn();
  const changing = new Set([...shared, ...local]);
  const partOf = (tensor: ModelTensor) => inKept(tensor) ?? (changing.has(tensor) ? initial(tensor) : undefined);
  if (!shared.every(partOf)) return null;
  const known = [...trainable, ...untrained.tensors].filter(partOf);
  return {
    names: known.map(({ name }) => name),
    parts: known.map((tensor) => partOf(tensor)!),
  };
}
