import type { StoredTensor } from '../../src/compression/coded-tensor.ts';
import type { Layout, TensorSlot } from '../../src/config/variable-layout.ts';
import { formatCount } from '../../src/support/format.ts';
import type { Warning } from '../../src/support/warnings.ts';
import { samplesToShow } from '../compression/model/drop-bound.ts';
import type { Dataset, Split } from '../data/dataset.ts';
import { MAX_VALIDATION_SAMPLES, SAMPLES_PER_VALIDATION, validationCount } from '../data/sampling/validation.ts';
import { type Manifest, validationSourceOf } from '../manifest.ts';

const OTHER_GOALS = 'allow a larger loss, or set a file size as the goal';

type Run = Pick<Manifest, 'data' | 'start' | 'target'>;

/** Returns the validation split if it is large enough to show that a model is within an allowed loss, or else null. */
export function validationFor(loss: number, { validation }: Dataset, { target }: Run): Split | null {
  return validation !== undefined && validation.count >= samplesToShow(loss, target.metric) ? validation : null;
}

/** Says before training if a peer's allowed loss cannot be measured. */
export function allowedLossWarnings(loss: number | undefined, dataset: Dataset, run: Run): Warning[] {
  if (loss === undefined || validationFor(loss, dataset, run) !== null) return [];
  const needed = samplesToShow(loss, run.target.metric);
  const source = validationSourceOf(run);
  const present = run.data.validation
    ? (dataset.validation?.count ?? 0)
    : validationCount(dataset[source].count, source);
  if (present >= needed) {
    const reason = 'this run was started without a validation split, on which an allowed loss is measured';
    return [uncompressedWarning(reason, 'use murmur shrink, or plan a new run with this goal')];
  }
  const reason = `the allowed loss needs ${formatCount(needed)} validation samples, but the data can spare only ${formatCount(present)}`;
  const samples = `${formatCount(SAMPLES_PER_VALIDATION[source] * needed)} ${source === 'test' ? 'test' : 'training'} samples`;
  return [
    uncompressedWarning(
      reason,
      needed > MAX_VALIDATION_SAMPLES ? OTHER_GOALS : `use at least ${samples}, ${OTHER_GOALS}`,
    ),
  ];
}

/** Says if the search within an allowed loss has left most weights as they were. */
export function searchWarnings(found: readonly StoredTensor[], { tensors }: Layout, { count }: Split): Warning[] {
  const weights = tensors.filter(({ role }) => role === 'kernel' || role === 'embedding');
  const dense = weights.filter((slot) => found[tensors.indexOf(slot)] instanceof Float32Array);
  const sizeOf = (slots: readonly TensorSlot[]) => slots.reduce((sum, { size }) => sum + size, 0);
  if (2 * sizeOf(dense) <= sizeOf(weights)) return [];
  const reason = `${formatCount(count)} validation samples do not show that a smaller model is within the allowed loss`;
  return [
    {
      code: 'COMPRESSION_UNFINISHED',
      message: `most weights are saved uncompressed, because ${reason}; ${OTHER_GOALS}`,
    },
  ];
}

function uncompressedWarning(reason: string, hint: string): Warning {
  return { code: 'COMPRESSION_UNFINISHED', message: `the model is saved uncompressed, because ${reason}; ${hint}` };
}
