import { probeBackend } from '../../peer/machine/tensorflow-home.ts';
import type { BackendName } from '../compute/compute.ts';
import { createCompute } from '../compute/tensorflow-compute.ts';
import { inputsOf } from '../data/tables/table-samples.ts';
import { tokenizerOf } from '../data/text/tokens.ts';
import { type Container, parametersOf } from '../formats/mur/container.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { entriesOf } from '../models/layers/layer.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { nodeDisk } from '../support/disk.ts';
import { MurmurError } from '../support/errors.ts';
import { taskOf } from '../tasks/tasks.ts';
import type { PredictedRow, PredictionScore } from './answer.ts';
import { openNewSamples } from './open-new-samples.ts';
import { predictSamples } from './predict-samples.ts';
import { predictTexts } from './predict-texts.ts';
import { usageOf } from './usage-of.ts';

/**
 * Asks a trained network about new data: a file, or a folder of them.
 *
 * @param take gets what it says, sample by sample
 * @throws FILE_INVALID, DATA_MISSING, DATA_CORRUPT where these are no data for it
 */
export async function predict(
  container: Container,
  path: string,
  tensorflowFolder: string,
  take: (row: PredictedRow) => void,
): Promise<PredictionScore & { readonly backend: BackendName }> {
  const { topology } = container.model;
  const usage = usageOf(container);
  requireFit(container, usage);
  const { input, scale = [] } = usage.preparation;
  const units = usage.task === 'regression' ? { scale: scale.map(({ deviation }) => deviation) } : {};
  const task = taskOf({ name: usage.task, ...units });
  const parameters = parametersOf(container);
  const samples = input.kind === 'text' ? null : await openNewSamples(usage, path, nodeDisk);
  const compute = await createCompute({ topology, task, backend: null, tensorflowFolder, probe: probeBackend });
  const network = { compute, parameters, ...modelSpecOf(topology) };
  const { backend } = compute;
  try {
    if (samples !== null) return { ...(await predictSamples(network, samples, { usage, task }, take)), backend };
    const tokenizer = tokenizerOf((input as TextInput).tokens);
    return { ...(await predictTexts(network, tokenizer, path, take)), backend };
  } finally {
    compute.dispose();
  }
}

type Input = Usage['preparation']['input'];
type TextInput = Input & { readonly kind: 'text' };

/** Throws FILE_INVALID where a file says other than its network is. */
function requireFit({ model }: Container, { preparation: { input } }: Usage): void {
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  const [taken, said] =
    input.kind === 'text'
      ? [outputShape.at(-1)!, tokenizerOf(input.tokens).vocabulary]
      : [entriesOf(inputShape), sizeOf(input)];
  if (taken === said) return;
  const problem = `says ${said} ${input.kind === 'text' ? 'tokens' : 'inputs'} where the network has ${taken}`;
  throw new MurmurError({
    code: 'FILE_INVALID',
    file: model.name,
    field: 'usage',
    problem,
    hint: 'have a peer write it anew',
  });
}

function sizeOf(input: Exclude<Input, TextInput>): number {
  return input.kind === 'table' ? inputsOf(input) : entriesOf(input.shape);
}
