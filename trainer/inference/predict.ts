import type { BackendName } from '../../src/config/backends.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { inputsOf } from '../data/tables/table-samples.ts';
import { tokenizerOf } from '../data/text/tokens.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { elementCount } from '../models/layers/layer.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { taskOf } from '../tasks/tasks.ts';
import { type MemorySamples, memorySamples } from './memory-samples.ts';
import { openSamples } from './open-samples.ts';
import { predictSamples } from './predict-samples.ts';
import { predictTexts } from './predict-texts.ts';
import type { PredictedRow, PredictionScore } from './prediction.ts';
import type { SavedModel } from './saved-model.ts';
import { usageOf } from './usage-of.ts';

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
  const usage = usageOf(saved);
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

type Input = Usage['preparation']['input'];
type TextInput = Input & { readonly kind: 'text' };

/** Throws FILE_INVALID if the preprocessing stored in a model file does not match the model's shapes. */
function requireFit({ model }: SavedModel, { preparation: { input } }: Usage): void {
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  const isText = input.kind === 'text';
  const actual = isText ? outputShape.at(-1)! : elementCount(inputShape);
  const declared = isText ? tokenizerOf(input.tokens).vocabulary : sizeOf(input);
  if (actual === declared) return;
  const problem = `the file declares ${declared} ${isText ? 'tokens' : 'inputs'}, but its model has ${actual}`;
  throw new MurmurError({
    code: 'FILE_INVALID',
    file: model.name,
    field: 'usage',
    problem,
    hint: 'use an unmodified model file from the run',
  });
}

function sizeOf(input: Exclude<Input, TextInput>): number {
  return input.kind === 'table' ? inputsOf(input) : elementCount(input.shape);
}
