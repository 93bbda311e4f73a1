import { probeBackend } from '../../peer/machine/tensorflow-home.ts';
import { createCompute } from '../compute/tensorflow-compute.ts';
import type { Tokenizer } from '../data/text/tokenizer.ts';
import { tokenizerOf } from '../data/text/tokens.ts';
import { type Container, parametersOf } from '../formats/mur/container.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { MurmurError } from '../support/errors.ts';
import { type Random, seededRandom } from '../support/random.ts';

export interface WritingOptions {
  /** What the text goes on from; a line end stands for an empty one. */
  readonly prompt: string;
  /** Tokens to write. */
  readonly length: number;
  readonly seed: number;
  /** Below 1 for what is likely, above it for what surprises; 0 for the likeliest alone. */
  readonly temperature: number;
}

/** Bytes of the longest character, each of which may be a token. */
const MAX_CHARACTER_TOKENS = 4;
const BROKEN = '\u{FFFD}';

/**
 * Text by a trained language model, piece by piece as it is written: one seed, the same text.
 *
 * @throws FILE_INVALID for another kind of network, CONFIG_INVALID for a prompt that it cannot read
 */
export async function* generateText(
  container: Container,
  { prompt, length, seed, temperature }: WritingOptions,
  tensorflowFolder: string,
): AsyncGenerator<string> {
  const { topology } = container.model;
  const { tokenizer, context } = languageOf(container);
  const tokens = readPrompt(prompt, tokenizer);
  yield prompt;
  const parameters = parametersOf(container);
  const compute = await createCompute({ topology, backend: null, tensorflowFolder, probe: probeBackend });
  const random = seededRandom(seed).fork('text');
  /** Asks for one token more: what stands at a place of the outputs depends on no later place of the inputs. */
  const next = async () => {
    const seen = tokens.slice(-context);
    const inputs = new Float32Array(context);
    inputs.set(seen);
    const outputs = await compute.outputs(parameters, { count: 1, inputs });
    const end = tokenizer.vocabulary * seen.length;
    return drawToken(outputs.subarray(end - tokenizer.vocabulary, end), temperature, random);
  };
  try {
    yield* spell(tokenizer, tokens, length, next);
  } finally {
    compute.dispose();
  }
}

function languageOf({ model, usage }: Container): { tokenizer: Tokenizer; context: number } {
  const refusal = (problem: string) => {
    const hint = 'give one that was trained with data.kind=text';
    return new MurmurError({ code: 'FILE_INVALID', file: model.name, field: 'model', problem, hint });
  };
  const input = usage?.preparation.input;
  if (input?.kind !== 'text') throw refusal(`is a network for ${input?.kind ?? 'pictures'}, which writes no text`);
  const tokenizer = tokenizerOf(input.tokens);
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  const [context] = inputShape as [number];
  if (outputShape.join() === [context, tokenizer.vocabulary].join()) return { tokenizer, context };
  throw refusal(
    `gives ${outputShape.join(' x ')} numbers for a text, not one for each of ${tokenizer.vocabulary} tokens`,
  );
}

/** Adds `length` tokens, and gives their text as soon as it is whole. */
export async function* spell(
  tokenizer: Tokenizer,
  tokens: number[],
  length: number,
  next: () => Promise<number>,
): AsyncGenerator<string> {
  const end = tokens.length + length;
  // Some tokenizers drop the space before the first word: the tokens told last are decoded once more with those that follow.
  let [before, told] = [Math.max(0, tokens.length - MAX_CHARACTER_TOKENS), tokens.length];
  while (tokens.length < end) {
    tokens.push(await next());
    const text = tokenizer.decode(tokens.slice(before)).slice(tokenizer.decode(tokens.slice(before, told)).length);
    const waits = text.endsWith(BROKEN) && tokens.length - told < MAX_CHARACTER_TOKENS && tokens.length < end;
    if (waits) continue;
    yield text;
    [before, told] = [told, tokens.length];
  }
}

/** Throws CONFIG_INVALID where a character of it has no token. */
function readPrompt(prompt: string, tokenizer: Tokenizer): number[] {
  const unknown = new Set([...prompt].filter((character) => !tokenizer.knows(character)));
  if (unknown.size > 0) {
    const problem = `the network has never seen ${[...unknown].map((each) => JSON.stringify(each)).join(', ')}`;
    const hint = 'write it without, or train on text that has it';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--prompt', problem, hint });
  }
  const tokens = Array.from(tokenizer.encode(prompt === '' ? '\n' : prompt));
  return tokens.length > 0 ? tokens : [0];
}

/** A token, as likely as the outputs say. */
export function drawToken(outputs: Float32Array, temperature: number, random: Pick<Random, 'uniform'>): number {
  const highest = outputs.reduce((highest, output) => Math.max(highest, output));
  if (temperature === 0) return outputs.indexOf(highest);
  const weights = Float64Array.from(outputs, (output) => Math.exp((output - highest) / temperature));
  let left = random.uniform() * weights.reduce((sum, weight) => sum + weight);
  const token = weights.findIndex((weight) => (left -= weight) < 0);
  // Rounding can leave a little over.
  return token === -1 ? outputs.indexOf(highest) : token;
}
