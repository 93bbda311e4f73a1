import { nodeDisk } from '../../src/system/disk.ts';
import type { TextFile } from '../data/text/text-file.ts';
import { findText } from '../data/text/text-files.ts';
import type { Tokenizer } from '../data/text/tokenizer.ts';
import { elementCount } from '../models/layers/layer.ts';
import { scoreClasses } from '../tasks/classification.ts';
import { nextLogits } from './generate.ts';
import type { LoadedModel } from './predict-samples.ts';
import { type PredictedRow, type PredictionScore, topClass } from './prediction.ts';

/** Only the end of a long file is scored: 4,096 windows of 64 characters are enough to estimate the loss. */
const MAX_BYTES = 2 ** 18;
/** The maximum number of logits per batch (64 MiB). */
const BATCH_LOGITS = 2 ** 24;

/** Loss and accuracy, summed over tokens. */
interface Sums {
  loss: number;
  accuracy: number;
  tokens: number;
}

/** Predicts the next token of each text file, and scores the language model on the files' content. */
export async function predictTexts(
  model: LoadedModel,
  tokenizer: Tokenizer,
  path: string,
  take: (row: PredictedRow) => void,
): Promise<PredictionScore> {
  const { train, heldOut, notes } = await findText(nodeDisk, path, 'PATH');
  const all: Sums = { loss: 0, accuracy: 0, tokens: 0 };
  const unknown = new Set<string>();
  for (const file of [...train, ...(heldOut ?? [])]) {
    const text = endOf(file);
    for (const character of new Set(text)) if (!tokenizer.knows(character)) unknown.add(character);
    const tokens = Array.from(tokenizer.encode(text));
    const { loss, accuracy, tokens: scored } = await scoreText(model, tokens);
    all.loss += loss;
    all.accuracy += accuracy;
    all.tokens += scored;
    const { place, certainty } = topClass(await nextLogits(model, tokens));
    const prediction = {
      name: file.path,
      next: tokenizer.decode([place]),
      certainty,
      loss: scored > 0 ? loss / scored : null,
    };
    take({ idName: 'file', id: file.path, name: file.path, prediction, outputs: new Float32Array(0) });
  }
  const means = all.tokens > 0 && { loss: all.loss / all.tokens, accuracy: all.accuracy / all.tokens };
  const unknownList = [...unknown].map((character) => JSON.stringify(character)).join(', ');
  return {
    ...means,
    scored: all.tokens,
    warnings: [],
    notes: [
      ...notes,
      ...(unknownList === '' ? [] : [`skipped characters that are not in the model's vocabulary: ${unknownList}`]),
    ],
  };
}

function endOf(file: TextFile): string {
  return file.read(Math.max(0, file.size - MAX_BYTES), file.size, true);
}

/**
 * Sums loss and accuracy over all tokens but the first, in non-overlapping windows, as evaluation during training does.
 */
async function scoreText(model: LoadedModel, tokens: readonly number[]): Promise<Sums> {
  const { compute, parameters, inputShape, outputShape } = model;
  const [context, vocabulary] = outputShape as [number, number];
  const sums: Sums = { loss: 0, accuracy: 0, tokens: 0 };
  const most = context * Math.max(1, Math.floor(BATCH_LOGITS / elementCount(outputShape)));
  for (let from = 0; from < tokens.length - 1; from += most) {
    const targets = tokens.slice(from + 1, from + 1 + most);
    const count = Math.ceil(targets.length / context);
    const inputs = new Float32Array(count * elementCount(inputShape));
    inputs.set(tokens.slice(from, from + targets.length));
    const outputs = await compute.outputs(parameters, { count, inputs });
    const scored = scoreClasses(outputs.subarray(0, targets.length * vocabulary), Float32Array.from(targets));
    sums.loss += scored.loss;
    sums.accuracy += scored.accuracy;
    sums.tokens += targets.length;
  }
  return sums;
}
