import { expect, test } from 'vitest';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { requireLogitsFit, textTopologyOf } from '../../../trainer/resolver/text-model.ts';

const shapes = (context: number, vocabulary: number) => ({
  sampleShape: [context],
  outputShape: [context, vocabulary],
});

test("names the longest context that fits GPT-2's vocabulary, and accepts it", () => {
  const expected = /^data\.context: 2048 is too long .* at most 1335$/;
  expect(() => textTopologyOf('gpt-char', shapes(2048, 50_257))).toThrow(expected);
  expect(() => requireLogitsFit(shapes(2048, 50_257))).toThrow(expected);
  expect(modelSpecOf(textTopologyOf('gpt-char', shapes(1335, 50_257)).topology).outputShape).toEqual([1335, 50_257]);
});

test('names data.context where attention is the limit', () => {
  expect(() => textTopologyOf('gpt-char', shapes(16384, 65))).toThrow(/^data\.context: 16384 is too long/);
});

test('names data.tokens where no context fits', () => {
  expect(() => textTopologyOf('gpt-char', shapes(8, 4_000_000))).toThrow(/^data\.tokens: a vocabulary of 4000000/);
});
