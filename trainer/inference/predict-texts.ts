import { countProgress } from '../../src/support/progress.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import type { TextFile } from '../data/text/text-file.ts';
import { findText } from '../data/text/text-files.ts';
import type { Tokenizer } from '../data/text/tokenizer.ts';
import { elementCount } from '../models/layers/layer.ts';
import { scoreClasses } from '../tasks/classification.ts';
import { type PredictedRow, type PredictionScore, topClass } from './prediction.ts';
import { batchSizeOf, type Predictor } from './predictor.ts';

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
  predictor: Predictor,
  tokenizer: Tokenizer,
  path: string,
  take: (row: PredictedRow) => void,
): Promise<PredictionScore> {
  const { train, heldOut, notes } = await findText(nodeDisk, path, 'PATH');
  const all: Sums = { loss: 0, accuracy: 0, tokens: 0 };
  const unknown = new Set<string>();
  const files = [...train, ...(heldOut ?? [])];
  const bytes = files.reduce((sum, { size }) => sum + Math.min(size, MAX_BYTES), 0);
  using progress = countProgress('predicting', 'byte', bytes);
  for (const file of files) {
    const text = endOf(file);
    for (const character of new Set(text)) if (!tokenizer.knows(character)) unknown.add(character);
    const tokens = Array.from(tokenizer.encode(text));
    const size = Math.min(file.size, MAX_BYTES);
    let counted = 0;
    const reach = (share: number) => {
      progress.advance(Math.floor(share * size) - counted);
      counted = Math.floor(share * size);
    };
    const { loss, accuracy, tokens: scored } = await scoreText(predictor, tokens, reach);
    reach(1);
    all.loss += loss;
    all.accuracy += accuracy;
    all.tokens += scored;
    const { place, certainty } = topClass(await lastLogits(predictor, tokens));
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
 *
 * @param onBatch called with the share of the tokens that are scored
 */
async function scoreText(
  predictor: Predictor,
  tokens: readonly number[],
  onBatch: (share: number) => void,
): Promise<Sums> {
  const { inputShape, outputShape } = predictor.spec;
  const [context, vocabulary] = outputShape as [number, number];
  const sums: Sums = { loss: 0, accuracy: 0, tokens: 0 };
  const fitting = Math.max(1, Math.floor(BATCH_LOGITS / elementCount(outputShape)));
  const most = context * Math.min(fitting, batchSizeOf(predictor));
  for (let from = 0; from < tokens.length - 1; from += most) {
    const targets = tokens.slice(from + 1, from + 1 + most);
    const count = Math.ceil(targets.length / context);
    const inputs = new Float32Array(count * elementCount(inputShape));
    inputs.set(tokens.slice(from, from + targets.length));
    const outputs = await predictor.outputs({ count, inputs });
    const scored = scoreClasses(outputs.subarray(0, targets.length * vocabulary), Float32Array.from(targets));
    sums.loss += scored.loss;
    sums.accuracy += scored.accuracy;
    sums.tokens += targets.length;
    onBatch(sums.tokens / tokens.length);
  }
  return sums;
}

/** Returns the logits of the token that follows `tokens`. */
async function lastLogits(predictor: Predictor, tokens: readonly number[]): Promise<Float32Array> {
  const { inputShape, outputShape } = predictor.spec;
  const [context, vocabulary] = outputShape as [number, number];
  const seen = tokens.slice(-context);
  const inputs = new Float32Array(elementCount(inputShape));
  inputs.set(seen);
  // The model is causal, so the zero padding after the last token does not affect its logits.
  const end = vocabulary * Math.max(1, seen.length);
  return (await predictor.outputs({ count: 1, inputs })).subarray(end - vocabulary, end);
}
