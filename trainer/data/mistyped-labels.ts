import editDistance from 'damerau-levenshtein';
import type { Dataset } from './dataset.ts';
import { quoted } from './tables/wording.ts';

/** A label is suspicious if a similar one has at least this many times its samples. */
const MIN_RATIO = 10;
/** Only the rarest labels are checked, which keeps the time linear in the number of classes. */
const MAX_CHECKED_LABELS = 20;
/** Shorter labels differ by one character on purpose, and longer ones would take long to compare. */
const LABEL_LENGTHS = { min: 3, max: 64 };

/** Adds a warning for each rare label that resembles a frequent one. */
export function withMistypedLabels(dataset: Dataset): Dataset {
  const { preparation, train, test, warnings = [] } = dataset;
  if (!preparation?.outputs || train.labels === null) return dataset;
  const labels = preparation.outputs.map((name) => ({ name, count: 0 }));
  for (const split of [train, test]) for (const label of split.labels ?? []) labels[label]!.count++;
  const rarest = labels.filter(({ count }) => count > 0).sort((a, b) => a.count - b.count);
  const found = rarest.slice(0, MAX_CHECKED_LABELS).flatMap(({ name, count }) => {
    const similar = rarest.findLast((other) => other.count >= MIN_RATIO * count && resembles(name, other.name));
    if (similar === undefined) return [];
    const samples = `${count} ${count === 1 ? 'sample' : 'samples'}`;
    return `the label ${quoted(name)} has only ${samples}, and resembles ${quoted(similar.name)}, which has ${similar.count}; if it is a typo, correct it`;
  });
  return found.length === 0 ? dataset : { ...dataset, warnings: [...warnings, ...found] };
}

function resembles(rare: string, frequent: string): boolean {
  const digitsOf = (label: string) => label.replace(/\D/g, '');
  const { min, max } = LABEL_LENGTHS;
  const [shorter, longer] = [Math.min(rare.length, frequent.length), Math.max(rare.length, frequent.length)];
  if (longer < min || longer > max || longer - shorter > 1 || digitsOf(rare) !== digitsOf(frequent)) return false;
  return editDistance(rare.toLowerCase(), frequent.toLowerCase()).steps <= 1;
}
