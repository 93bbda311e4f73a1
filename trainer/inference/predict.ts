import type { BackendName } from '../../src/config/backends.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { inputsOf } from '../data/tables/table-samples.ts';
import { tokenizerOf } from '../data/text/tokens.ts';
import { type Container, parametersOf } from '../formats/mur/container.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { elementCount } from '../models/layers/layer.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { taskOf } from '../tasks/tasks.ts';
import { type MemorySamples, memorySamples } from './memory-samples.ts';
import { openSamples } from './open-samples.ts';
import { type OpenCompute, predictSamples } from './predict-samples.ts';
import { predictTexts } from './predict-texts.ts';
import type { PredictedRow, PredictionScore } from './prediction.ts';
import { usageOf } from './usage-of.ts';

/**
 * Runs inference on a file, a folder, or samples in memory.
 *
 * @param take called with each sample's result, in order
 * @throws FILE_INVALID, DATA_MISSING, or DATA_CORRUPT if the data do not fit the model
 */
export async function predict(
  container: Container,
  source: string | MemorySamples,
  openCompute: OpenCompute,
  take: (row: PredictedRow) => void,
): Promise<PredictionScore & { readonly backend: BackendName }> {
  if (typeof source === 'string') refuseEmptyPath('PATH', source);
  const { topology } = container.model;
  const usage = usageOf(container);
  requireFit(container, usage);
  const { input, scale = [] } = usage.preparation;
  const units = usage.task === 'regression' ? { scale: scale.map(({ deviation }) => deviation) } : {};
  const task = taskOf({ name: usage.task, ...units });
  const parameters = parametersOf(container);
  let samples = null;
  if (typeof source !== 'string') samples = await memorySamples(usage, source, nodeDisk);
  else if (input.kind !== 'text') samples = await openSamples(usage, source, nodeDisk);
  const compute = await openCompute(topology, task);
  const model = { compute, parameters, ...modelSpecOf(topology) };
  const { backend } = compute;
  try {
    if (samples !== null) return { ...(await predictSamples(model, samples, { usage, task }, take)), backend };
    const tokenizer = tokenizerOf((input as TextInput).tokens);
    return { ...(await predictTexts(model, tokenizer, source as string, take)), backend };
  } finally {
    compute.dispose();
  }
}

type Input = Usage['preparation']['input'];
type TextInput = Input & { readonly kind: 'text' };

/** Throws FILE_INVALID if the preprocessing stored in a model file does not match the model's shapes. */
function requireFit({ model }: Container, { preparation: { input } }: Usage): void {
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
