import { examples, quoted } from './wording.ts';

/** A text, and the number of cells that have it. */
interface Spelling {
  readonly text: string;
  readonly cells: number;
}

/** A column is treated as a case-sensitive alphabet if this many single letters occur in both upper and lower case. */
const MIN_LETTER_PAIRS = 5;
/** A second spelling is no slip if it has this many cells, and this share of the cells that the first one has. */
const MIN_FREQUENT_CELLS = 5;
const MIN_FREQUENT_SHARE = 0.1;
/** Matches all but printable ASCII with single spaces between its words. */
const IRREGULAR = /[^ -~]|^ | $| {2}/;

/** Normalizes the Unicode form and whitespace of a text, and removes soft hyphens and zero-width spaces. */
export function normalized(text: string): string {
  if (!IRREGULAR.test(text)) return text;
  return text
    .normalize('NFKC')
    .replace(/[\u00ad\u200b\u200e\u200f\u2060\ufeff]/g, '')
    .replace(/\s+/g, ' ')
    .trim();
}

/** Normalizes a text and folds its case. Going through upper case also folds the sharp s and the final sigma. */
export function folded(text: string): string {
  return normalized(text).toUpperCase().toLowerCase();
}

export interface Categories {
  /** The most frequent spelling of each category, sorted. */
  readonly values: string[];
  /** Describes the spellings that were merged. Null if there were none. */
  readonly merged: string | null;
}

/** Merges texts that differ only in whitespace, Unicode form or, unless `caseSensitive` is set, case. */
export function mergeSpellings(texts: readonly Spelling[], caseSensitive: boolean): Categories {
  const counts = new Map<string, number>();
  for (const { text, cells } of texts) counts.set(text, (counts.get(text) ?? 0) + cells);
  const keyOf = caseSensitive || isAlphabet(counts) ? normalized : folded;
  const byFrequency = [...counts.keys()].sort().sort((a, b) => counts.get(b)! - counts.get(a)!);
  const groups = Map.groupBy(byFrequency, keyOf);
  const values = Array.from(groups.values(), (spellings) => spellings[0]!).sort();
  const merges = [...groups.values()].filter((spellings) => spellings.length > 1);
  if (merges.length === 0) return { values, merged: null };
  const shown = merges.slice(0, 3).map(([kept, ...others]) => `${examples(others)} into ${quoted(kept!)}`);
  const more = merges.length > shown.length ? ` and ${merges.length - shown.length} more` : '';
  return { values, merged: `merged ${shown.join('; ')}${more}` };
}

/** Whether two frequent texts differ only in case, as the letters a and A or the genotypes Aa and AA do. */
export function hasFrequentCases(texts: readonly Spelling[]): boolean {
  return Map.groupBy(texts, ({ text }) => folded(text))
    .values()
    .some((spellings) => {
      if (spellings.length === 1) return false;
      const cases = Map.groupBy(spellings, ({ text }) => normalized(text)).values();
      const counts = Array.from(cases, (same) => same.reduce((sum, { cells }) => sum + cells, 0));
      const [first, second = 0] = counts.sort((a, b) => b - a);
      return second >= Math.max(MIN_FREQUENT_CELLS, MIN_FREQUENT_SHARE * first!);
    });
}

export const CASES_NOTE =
  'frequent values differ only in case, so they stay apart; set it to "category" in data.columns to merge them';

function isAlphabet(texts: ReadonlyMap<string, number>): boolean {
  const isPaired = (text: string) => text.length === 1 && text !== text.toLowerCase() && texts.has(text.toLowerCase());
  return [...texts.keys()].filter(isPaired).length >= MIN_LETTER_PAIRS;
}
