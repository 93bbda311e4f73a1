import { configError, MurmurError } from '../../src/support/errors.ts';
import { countProgress } from '../../src/support/progress.ts';
import { type Random, seededRandom } from '../../src/support/random.ts';
import type { Decoder } from '../compute/decoder.ts';
import type { Tokenizer } from '../data/text/tokenizer.ts';
import { tokenizerOf } from '../data/text/tokens.ts';
import { parametersOf } from '../formats/mur/container.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import type { SavedModel } from './saved-model.ts';

export interface GenerationSettings {
  /** The text to continue. An empty prompt is treated as a newline. */
  readonly prompt: string;
  /** The number of tokens to generate. */
  readonly length: number;
  readonly seed: number;
  /** The sampling temperature. 0 selects greedy decoding. */
  readonly temperature: number;
}

/** A UTF-8 character has up to four bytes, and each byte may be its own token. */
const MAX_CHARACTER_TOKENS = 4;
const BROKEN = '\u{FFFD}';

/**
 * Yields the prompt, then the generated text piece by piece. The same seed gives the same text.
 *
 * @throws FILE_INVALID if the model is not a language model, CONFIG_INVALID if the prompt cannot be tokenized
 */
export async function* generateText(
  saved: SavedModel,
  { prompt, length, seed, temperature }: GenerationSettings,
): AsyncGenerator<string> {
  const tokenizer = tokenizerOfModel(saved);
  const tokens = readPrompt(prompt, tokenizer);
  yield prompt;
  using decoder = await openDecoder(saved);
  const random = seededRandom(seed).fork('text');
  using progress = countProgress('generating text', 'token', length);
  const next = async () => {
    const logits = await decoder.nextLogits(tokens);
    progress.advance();
    return sampleToken(logits, temperature, random);
  };
  yield* decodeStream(tokenizer, tokens, length, next);
}

async function openDecoder(saved: SavedModel): Promise<Decoder> {
  const backend = await saved.backend();
  // TensorFlow.js must not load before its environment is set.
  const { Decoder } = await import('../compute/decoder.ts');
  return Decoder.open(backend, modelSpecOf(saved.model.topology), parametersOf(saved.container()));
}

function tokenizerOfModel({ model, usage }: SavedModel): Tokenizer {
  const refusal = (problem: string) => {
    const hint = 'use a model that was trained with data.kind=text';
    return new MurmurError({ code: 'FILE_INVALID', file: model.name, field: 'model', problem, hint });
  };
  const input = usage?.preparation.input;
  if (input?.kind !== 'text') throw refusal('this is not a language model, so it cannot generate text');
  const tokenizer = tokenizerOf(input.tokens);
  const { inputShape, outputShape } = modelSpecOf(model.topology);
  const [context] = inputShape as [number];
  if (outputShape.join() === [context, tokenizer.vocabulary].join()) return tokenizer;
  throw refusal(
    `the output shape is ${outputShape.join(' x ')}, but the vocabulary has ${tokenizer.vocabulary} tokens`,
  );
}

/** Appends `length` tokens to `tokens`, and yields their text as soon as it consists of complete characters. */
export async function* decodeStream(
  tokenizer: Tokenizer,
  tokens: number[],
  length: number,
  next: () => Promise<number>,
): AsyncGenerator<string> {
  const end = tokens.length + length;
  // Some tokenizers drop the space before the first word, so new tokens are decoded together with the previous ones.
  let contextStart = Math.max(0, tokens.length - MAX_CHARACTER_TOKENS);
  let yielded = tokens.length;
  while (tokens.length < end) {
    tokens.push(await next());
    const context = tokenizer.decode(tokens.slice(contextStart, yielded));
    const text = tokenizer.decode(tokens.slice(contextStart)).slice(context.length);
    const isIncomplete = text.endsWith(BROKEN) && tokens.length - yielded < MAX_CHARACTER_TOKENS;
    if (isIncomplete && tokens.length < end) continue;
    yield text;
    contextStart = yielded;
    yielded = tokens.length;
  }
}

/** Tokenizes the prompt. Throws CONFIG_INVALID if a character is not in the vocabulary. */
function readPrompt(prompt: string, tokenizer: Tokenizer): number[] {
  const unknown = new Set([...prompt].filter((character) => !tokenizer.knows(character)));
  if (unknown.size > 0) {
    const characters = [...unknown].map((each) => JSON.stringify(each)).join(', ');
    const problem = `the model's vocabulary does not contain ${characters}`;
    const hint = 'remove these characters, or train on text that contains them';
    throw configError('--prompt', problem, hint);
  }
  const tokens = Array.from(tokenizer.encode(prompt === '' ? '\n' : prompt));
  return tokens.length > 0 ? tokens : [0];
}

/** Samples a token from the softmax of the logits at the given temperature. */
export function sampleToken(outputs: Float32Array, temperature: number, random: Pick<Random, 'uniform'>): number {
  // These are plain loops, because callbacks over a large vocabulary would take as long as the model.
  let highest = -Infinity;
  for (let token = 0; token < outputs.length; token++) highest = Math.max(highest, outputs[token]!);
  if (temperature === 0) return outputs.indexOf(highest);
  const weights = new Float64Array(outputs.length);
  let total = 0;
  for (let token = 0; token < outputs.length; token++) {
    weights[token] = Math.exp((outputs[token]! - highest) / temperature);
    total += weights[token]!;
  }
  let left = random.uniform() * total;
  for (let token = 0; token < outputs.length; token++) {
    left -= weights[token]!;
    if (left < 0) return token;
  }
  // Rounding can leave a small remainder, in which case no token was chosen.
  return outputs.indexOf(highest);
}
