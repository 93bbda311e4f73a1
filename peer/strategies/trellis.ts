import { MAX_PER_BIT } from '../../src/codecs/trellis.ts';
import { trellisCodec } from '../../src/codecs/trellis-codec.ts';
import { sparseSignBits } from '../../src/entropy-coding/entropy.ts';
import { allEntries } from './all-entries.ts';
import { mergeOf, partial } from './partial.ts';
import type { PinnedStrategy } from './strategy.ts';

/**
 * Like `partial`, but each update is a trellis-coded sketch of the whole partition, the same size as a top-k update.
 */
export const trellis: PinnedStrategy = {
  ...partial,
  encode(part) {
    const { density, mask } = part;
    const entriesPerBit = 1 / (density * sparseSignBits(density));
    // Fall back to top-k if a sketch would change pruned entries, if the budget exceeds one bit per entry (exact
    // values are then better), or if the budget is below the smallest possible sketch.
    if (mask !== null || entriesPerBit < 1 || entriesPerBit > MAX_PER_BIT) return partial.encode(part);
    return mergeOf(part) ?? allEntries(part, trellisCodec(Math.round(entriesPerBit)));
  },
};
