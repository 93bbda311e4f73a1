import type { TextFile } from '../data/text/text-file.ts';
import { findText } from '../data/text/text-files.ts';
import type { Tokenizer } from '../data/text/tokenizer.ts';
import { entriesOf } from '../models/layers/layer.ts';
import { nodeDisk } from '../support/disk.ts';
import { scoreClasses } from '../tasks/classification.ts';
import { likeliest, type PredictedRow, type PredictionScore } from './answer.ts';
import type { TrainedNetwork } from './predict-samples.ts';

/** Of a text, its end: 4,096 windows of 64 characters tell how well a network knows it. */
const MOST_BYTES = 2 ** 18;
/** Outputs that are looked at at once, 64 MiB. */
const PIECE_ENTRIES = 2 ** 24;

/** How well a text was said, token by token. */
interface Sums {
  loss: number;
  accuracy: number;
  tokens: number;
}

/** Asks a language model what follows texts, and scores it by what is in them. */
export async function predictTexts(
  network: TrainedNetwork,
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
    const { loss, accuracy, tokens: said } = await scoreText(network, tokens);
    all.loss += loss;
    all.accuracy += accuracy;
    all.tokens += said;
    const { place, certainty } = await nextToken(network, tokens);
    const prediction = {
      name: file.path,
      next: tokenizer.decode([place]),
      certainty,
      loss: said > 0 ? loss / said : null,
    };
    take({ idName: 'file', id: file.path, prediction, outputs: new Float32Array(0) });
  }
  const means = all.tokens > 0 && { loss: all.loss / all.tokens, accuracy: all.accuracy / all.tokens };
  const strange = [...unknown].map((character) => JSON.stringify(character)).join(', ');
  return {
    ...means,
    scored: all.tokens,
    warnings: [],
    notes: [...notes, ...(strange === '' ? [] : [`left out, since the network has never seen it: ${strange}`])],
  };
}

function endOf(file: TextFile): string {
  return file.read(Math.max(0, file.size - MOST_BYTES), file.size, true);
}

/** Sums over all tokens but the first, in windows side by side, as networks are judged in training. */
async function scoreText(network: TrainedNetwork, tokens: readonly number[]): Promise<Sums> {
  const { compute, parameters, inputShape, outputShape } = network;
  const [context, vocabulary] = outputShape as [number, number];
  const sums: Sums = { loss: 0, accuracy: 0, tokens: 0 };
  const most = context * Math.max(1, Math.floor(PIECE_ENTRIES / entriesOf(outputShape)));
  for (let from = 0; from < tokens.length - 1; from += most) {
    const targets = tokens.slice(from + 1, from + 1 + most);
    const count = Math.ceil(targets.length / context);
    const inputs = new Float32Array(count * entriesOf(inputShape));
    inputs.set(tokens.slice(from, from + targets.length));
    const outputs = await compute.outputs(parameters, { count, inputs });
    const said = scoreClasses(outputs.subarray(0, targets.length * vocabulary), Float32Array.from(targets));
    sums.loss += said.loss;
    sums.accuracy += said.accuracy;
    sums.tokens += targets.length;
  }
  return sums;
}

async function nextToken({ compute, parameters, inputShape, outputShape }: TrainedNetwork, tokens: readonly number[]) {
  const [context, vocabulary] = outputShape as [number, number];
  const seen = tokens.slice(-context);
  const inputs = new Float32Array(entriesOf(inputShape));
  inputs.set(seen);
  const outputs = await compute.outputs(parameters, { count: 1, inputs });
  // What stands at a place of the outputs depends on no later place of the inputs.
  const end = vocabulary * Math.max(1, seen.length);
  return likeliest(outputs.subarray(end - vocabulary, end));
}
