import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/support/random.ts';
import type { Preparation } from '../../../trainer/data/preparation.ts';
import { tokenizerOf } from '../../../trainer/data/text/tokens.ts';
import type { Container } from '../../../trainer/formats/mur/container.ts';
import {
  decodeStream,
  type GenerationSettings,
  generateText,
  sampleToken,
} from '../../../trainer/inference/generate.ts';
import { SavedModel } from '../../../trainer/inference/saved-model.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { failureOf } from '../../support/failures.ts';
import { smallTokenizer } from '../../support/small-tokenizer.ts';

const CHARACTERS = '\nabc';
const CONTEXT = 4;

/** A model that always predicts the next character of the alphabet, cyclically. */
function container(preparation: Preparation | null, vocabulary = CHARACTERS.length): Container {
  const layers = [
    { class_name: 'InputLayer', config: { batch_input_shape: [null, CONTEXT] } },
    { class_name: 'Embedding', config: { input_dim: vocabulary, output_dim: vocabulary } },
  ];
  const { topology } = modelSpecOf({ class_name: 'Sequential', config: { layers } });
  const table = new Float32Array(vocabulary ** 2);
  for (let token = 0; token < vocabulary; token++) table[token * vocabulary + ((token + 1) % vocabulary)] = 2;
  const usage = preparation && { usage: { task: 'next-token' as const, preparation } };
  return { model: { name: 'followers', topology }, ...usage, fingerprint: '0123456789abcdef', tensors: [table] };
}

const text: Preparation = {
  input: { kind: 'text', tokens: { kind: 'characters', characters: CHARACTERS } },
  outputs: null,
};

async function write(from: Container, options: Partial<GenerationSettings>): Promise<string[]> {
  const pieces: string[] = [];
  const all = { prompt: 'a', length: 6, seed: 1, temperature: 0, ...options };
  for await (const piece of generateText(new SavedModel(from, {}), all)) pieces.push(piece);
  return pieces;
}

test('continues the prompt token by token, also beyond the context length', async () => {
  expect(await write(container(text), {})).toEqual(['a', 'b', 'c', '\n', 'a', 'b', 'c']);
  expect((await write(container(text), { prompt: 'cba', length: 3 })).join('')).toBe('cbabc\n');
  expect((await write(container(text), { prompt: '', length: 3 })).join('')).toBe('abc');
});

test('a model whose window cannot be shortened generates too', async () => {
  const plain = container(text);
  const { layers } = plain.model.topology.config;
  const reshape = { class_name: 'Reshape', config: { target_shape: [CONTEXT, CHARACTERS.length] } };
  const { topology } = modelSpecOf({ class_name: 'Sequential', config: { layers: [...layers, reshape] } });
  expect((await write({ ...plain, model: { ...plain.model, topology } }, {})).join('')).toBe('abc\nabc');
});

test('the seed determines the text', async () => {
  const [one, again, other] = await Promise.all(
    [1, 1, 2].map(async (seed) => (await write(container(text), { seed, length: 40, temperature: 1 })).join('')),
  );
  expect(again).toBe(one);
  expect(other).not.toBe(one);
});

test('a prompt with unknown characters is rejected, and the error lists them', async () => {
  const { failure } = await failureOf(write(container(text), { prompt: 'a cab!' }), 'CONFIG_INVALID');
  expect(failure).toMatchObject({ field: '--prompt', problem: `the model's vocabulary does not contain " ", "!"` });
});

test('a model that is not a language model is rejected', async () => {
  const bytes: Preparation = { input: { kind: 'text', tokens: { kind: 'bytes' } }, outputs: null };
  for (const other of [null, bytes]) await failureOf(write(container(other), {}), 'FILE_INVALID');
});

test('a multi-token character is yielded whole, and an incomplete one does not block the stream', async () => {
  const tokenizer = tokenizerOf({ kind: 'tokenizer', json: smallTokenizer() });
  const tokens = [...Array.from(tokenizer.encode('the 漢!')), 0xe6, 0xe6, 0xe6, 0xe6, 0x21];
  const pieces: string[] = [];
  const next = tokens.values();
  for await (const piece of decodeStream(tokenizer, [0], tokens.length, async () => next.next().value!))
    pieces.push(piece);
  expect(pieces.slice(0, 4)).toEqual(['the', ' ', '漢', '!']);
  expect(pieces.join('')).toMatch(/^the 漢!\u{FFFD}+!$/u);
});

test('tokens are sampled with their softmax probabilities', () => {
  const random = seededRandom(1);
  const outputs = Float32Array.of(Math.log(1), Math.log(2), Math.log(1), -1000);
  const counts = [0, 0, 0, 0];
  for (let draw = 0; draw < 4000; draw++) counts[sampleToken(outputs, 1, random)]!++;
  for (const [token, share] of [0.25, 0.5, 0.25, 0].entries()) {
    expect(Math.abs(counts[token]! / 4000 - share)).toBeLessThan(0.03);
  }
  expect(sampleToken(outputs, 0.01, random)).toBe(1);
});
