import { type DataLoss, MAX_LOST_SHARE } from '../data-loss.ts';
import { type CharacterCounts, charactersOf, characterTokenizer, countCharacters } from './characters.ts';
import type { LongPassage, Passage } from './passage.ts';
import type { Tokenizer } from './tokenizer.ts';
import { MAX_CHARACTERS } from './tokens.ts';

/** The size of each piece that is sampled from a long text (4 MB in total). */
const SAMPLED_BYTES = 2 ** 14;

/** The characters that occur in a text. */
export class TextAlphabet {
  readonly #passages: readonly Passage[];
  readonly #isInMemory: boolean;
  #counts: CharacterCounts | undefined;

  constructor(passages: readonly Passage[]) {
    this.#passages = passages;
    this.#isInMemory = passages.every((passage) => typeof passage === 'string');
  }

  /**
   * Returns the character vocabulary. That of a long text is taken from a sample, so that its rarest characters share
   * one token, unless they make up more than `MAX_LOST_SHARE` of it.
   *
   * @param sample returns the passages to sample from
   */
  vocabulary(sample: () => readonly Passage[]): string {
    if (!this.#isInMemory) {
      const sampled = charactersOf(countsIn(sample(), samplesOf), false, MAX_CHARACTERS);
      const { count, total } = this.unknownTo(characterTokenizer(sampled));
      if (count / total <= MAX_LOST_SHARE) return sampled;
    }
    return charactersOf(this.#allCounts(), this.#isInMemory, MAX_CHARACTERS);
  }

  /**
   * Counts the characters that a tokenizer cannot represent. Nearly every tokenizer.json falls back to bytes, so a long
   * text is only sampled for those.
   */
  unknownTo(tokenizer: Tokenizer): Omit<DataLoss, 'files' | 'hint'> {
    const isSampled = tokenizer.joinsCharacters && !this.#isInMemory;
    const all = [...(isSampled ? countsIn(this.#passages, samplesOf) : this.#allCounts())];
    const unknown = all.filter(([character]) => !tokenizer.knows(character)).sort((a, b) => b[1] - a[1]);
    const sum = (some: typeof all) => some.reduce((total, [, count]) => total + count, 0);
    const examples = unknown.slice(0, 3).map(([character]) => JSON.stringify(character));
    return {
      count: sum(unknown),
      total: sum(all),
      unit: isSampled ? 'sampled character' : 'character',
      reason: `that are not in the vocabulary, such as ${examples.join(', ')}`,
    };
  }

  #allCounts(): CharacterCounts {
    this.#counts ??= countsIn(this.#passages, (passage) => passage.pieces());
    return this.#counts;
  }
}

function samplesOf(passage: LongPassage): Iterable<string> {
  return passage.samples(SAMPLED_BYTES);
}

function countsIn(passages: readonly Passage[], piecesOf: (passage: LongPassage) => Iterable<string>): CharacterCounts {
  function* pieces() {
    for (const passage of passages) yield* typeof passage === 'string' ? [passage] : piecesOf(passage);
  }
  return countCharacters(pieces());
}
