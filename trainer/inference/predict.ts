import type { BackendName } from '../../src/config/backends.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { tokenizerOf } from '../data/text/tokens.ts';
import { requireFit } from '../formats/interchange/require-fit.ts';
import { taskOf } from '../tasks/tasks.ts';
import { type MemorySamples, memorySamples } from './memory-samples.ts';
import { openSamples } from './open-samples.ts';
import { predictSamples } from './predict-samples.ts';
import { predictTexts } from './predict-texts.ts';
import type { PredictedRow, PredictionScore } from './prediction.ts';
import type { SavedModel } from './saved-model.ts';

/**
 * Runs inference on a file, a folder, or samples in memory.
 *
 * @param take called with each sample's result, in order
 * @throws FILE_INVALID, DATA_MISSING, or DATA_CORRUPT if the data do not fit the model
 */
export async function predict(
  saved: SavedModel,
  source: string | MemorySamples,
  take: (row: PredictedRow) => void,
): Promise<PredictionScore & { readonly backend: BackendName }> {
  if (typeof source === 'string') refuseEmptyPath('PATH', source);
  const usage = saved.effectiveUsage;
  requireFit(saved, usage);
  const { input, scale = [] } = usage.preparation;
  if (input.kind === 'text' && typeof source === 'string') {
    const predictor = await saved.predictor();
    return { ...(await predictTexts(predictor, tokenizerOf(input.tokens), source, take)), backend: predictor.backend };
  }
  const units = usage.task === 'regression' ? { scale: scale.map(({ deviation }) => deviation) } : {};
  const task = taskOf({ name: usage.task, ...units });
  const samples =
    typeof source === 'string'
      ? await openSamples(usage, source, nodeDisk)
      : await memorySamples(usage, source, nodeDisk);
  const predictor = await saved.predictor();
  return { ...(await predictSamples(predictor, samples, { usage, task }, take)), backend: predictor.backend };
}
