import { expect, test } from 'vitest';
import { requireLogitsFit, textTopologyOf } from '../../scenarios/text-model.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';

const shapes = (context: number, vocabulary: number) => ({
  sampleShape: [context],
  outputShape: [context, vocabulary],
});

test("names the longest context that fits GPT-2's vocabulary, and accepts it", () => {
  const expected = /^data\.context: 128 is too long .* at most 83$/;
  expect(() => textTopologyOf('gpt-char', shapes(128, 50_257))).toThrow(expected);
  expect(() => requireLogitsFit(shapes(128, 50_257))).toThrow(expected);
  expect(modelSpecOf(textTopologyOf('gpt-char', shapes(83, 50_257)).topology).outputShape).toEqual([83, 50_257]);
});

test('names data.context where attention is the limit', () => {
  expect(() => textTopologyOf('gpt-char', shapes(8192, 65))).toThrow(/^data\.context: 8192 is too long/);
});

test('names data.tokens where no context fits', () => {
  expect(() => textTopologyOf('gpt-char', shapes(8, 300_000))).toThrow(/^data\.tokens: a vocabulary of 300000/);
});
