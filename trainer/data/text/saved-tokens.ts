import { MurmurError } from '../../../src/support/errors.ts';
import { formatList } from '../../../src/support/format.ts';
import type { Reference } from '../reference.ts';
import { UNKNOWN } from './characters.ts';
import { MAX_CHARACTERS, type Tokens } from './tokens.ts';

interface NewText extends Pick<Reference, 'hasNewHead' | 'isEvaluated'> {
  /** The value of `data.tokens`, if it is set. */
  readonly requested: string | undefined;
  readonly place: string;
  /** Returns the tokens that the text would get without a saved model, for a value of `data.tokens`. */
  own(requested: string): Promise<Tokens>;
}

/** Returns the vocabulary of a saved model for a new text. With a new head, new characters are appended. Throws CONFIG_INVALID. */
export async function savedTokens(
  saved: Tokens,
  { requested, place, own, hasNewHead, isEvaluated }: NewText,
): Promise<Tokens> {
  if (isEvaluated || (requested === undefined && saved.kind !== 'characters')) return saved;
  const found = await own(requested ?? 'characters');
  if (found.kind !== 'characters' || saved.kind !== 'characters') {
    if (JSON.stringify(found) === JSON.stringify(saved)) return saved;
    const problem = `${requested} is not the tokenizer of the model in start`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.tokens', problem, hint: 'remove it' });
  }
  const known = new Set(saved.characters);
  const added = [...found.characters].filter((character) => !known.has(character) && character !== UNKNOWN);
  if (hasNewHead) {
    return { ...saved, characters: saved.characters + added.slice(0, MAX_CHARACTERS - known.size).join('') };
  }
  // A vocabulary with a replacement character is meant to be incomplete.
  if (added.length === 0 || known.has(UNKNOWN)) return saved;
  const listed = formatList(added.map((character) => JSON.stringify(character)));
  const problem = `${place} has characters that are not in the saved model's vocabulary: ${listed}`;
  const hint = 'set newHead=true to add them to it, or remove them from the text';
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'start', problem, hint });
}
