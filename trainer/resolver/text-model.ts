import { configError, isFailure, type MurmurError } from '../../src/support/errors.ts';
import { MAX_OUTPUT_ENTRIES } from '../models/layers/layer.ts';
import { type DataShapes, topologyOf } from '../models/zoo.ts';

/** Builds a built-in model for text. If it exceeds a limit, the error names the data setting to change. Throws CONFIG_INVALID. */
export function textTopologyOf(name: string, shapes: DataShapes): ReturnType<typeof topologyOf> {
  const [context, vocabulary] = shapes.outputShape as [number, number];
  const build = (length: number, tokens: number) => {
    try {
      return topologyOf(name, { ...shapes, sampleShape: [length], outputShape: [length, tokens] });
    } catch (error) {
      if (isFailure(error, 'CONFIG_INVALID')) return null;
      throw error;
    }
  };
  const model = build(context, vocabulary);
  if (model !== null) return model;
  const longest = largestThatFits(context, (length) => build(length, vocabulary) !== null);
  if (longest > 0) throw contextTooLong(context, vocabulary, longest);
  const mostTokens = largestThatFits(vocabulary, (tokens) => build(1, tokens) !== null);
  // The text is not the cause, so rethrow the model's own error.
  if (mostTokens === 0) return topologyOf(name, shapes);
  throw configError(
    'data.tokens',
    `a vocabulary of ${vocabulary} tokens gives ${name} too many parameters`,
    `use "bytes" or a tokenizer with at most ${mostTokens} tokens`,
  );
}

/** Throws CONFIG_INVALID if one sequence has more logits than any model supports. */
export function requireLogitsFit({ outputShape }: DataShapes): void {
  const [context, vocabulary] = outputShape as [number, number];
  const longest = Math.floor(MAX_OUTPUT_ENTRIES / vocabulary);
  if (context > longest) throw contextTooLong(context, vocabulary, longest);
}

/** Returns the largest number below `tooLarge` that fits, by bisection, or 0. */
function largestThatFits(tooLarge: number, fits: (size: number) => boolean): number {
  let low = 0;
  let high = tooLarge;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (fits(middle)) low = middle;
    else high = middle;
  }
  return low;
}

function contextTooLong(context: number, vocabulary: number, longest: number): MurmurError {
  return configError(
    'data.context',
    `${context} is too long for this model with a vocabulary of ${vocabulary} tokens`,
    `set data.context to at most ${longest}`,
  );
}
