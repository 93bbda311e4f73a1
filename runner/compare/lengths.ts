/** Suggests values for `--lengths`. */
import type { Comparison, Doubt } from './comparison.ts';
import { ascending } from './grid.ts';
import type { SeedResult } from './rows.ts';

export const LENGTH_PLACEHOLDER = '{length}';
/** The guess for a script whose command names no length. */
export const DEFAULT_EPOCHS = 8;

export function ownLengths({ length }: Pick<Comparison, 'length'>): Doubt['flags'] {
  return flagOf([1 / 8, 1 / 4, 1 / 2, 1, 2].map((factor) => Math.ceil(factor * length)));
}

export function longerLengths({ length, lengths }: Comparison): Doubt['flags'] {
  const longest = lengths.at(-1) ?? length;
  return flagOf([...(lengths.length > 0 ? lengths : [Math.ceil(length / 2), length]), 2 * longest, 4 * longest]);
}

/** Adds a length below that of each result. It is a whole number unless none is left. */
export function finerLengths({ lengths }: Comparison, results: readonly SeedResult[]): Doubt['flags'] {
  const between = results.map(({ run }) => (run.length! + (lengths[lengths.indexOf(run.length!) - 1] ?? 0)) / 2);
  const whole = between.map(Math.ceil).filter((length) => !lengths.includes(length));
  return flagOf([...lengths, ...(whole.length > 0 && lengths.every(Number.isInteger) ? whole : between)]);
}

/** Returns what a script needs before it can run with the suggested flags, if anything. */
export function lengthsAdvice(
  { command, lengths }: Comparison,
  flags: Doubt['flags'],
  args: readonly string[],
): string | undefined {
  const suggested = flags['lengths'];
  if (command === undefined || typeof suggested !== 'string') return;
  if (lengths.length > 0)
    return lengths.every(Number.isInteger) && suggested.includes('.')
      ? 'let the script accept a fractional length, or count its length in steps'
      : undefined;
  if (!args.includes('--')) return `put ${LENGTH_PLACEHOLDER} where the scenario's command sets the script's length`;
  if (lengthIndexIn(command) < 0) return `pass ${LENGTH_PLACEHOLDER} to the argument that sets the script's length`;
  return;
}

/** Returns the index of the word that probably sets a script's length, or -1. */
export function lengthIndexIn(command: readonly string[]): number {
  const named = command.findIndex((word, index) =>
    /^-*((num|n|max|total|train)[-_])*(epochs?|steps|iters|iterations)=\d+$/i.test(
      word.includes('=') ? word : `${command[index - 1]}=${word}`,
    ),
  );
  return named >= 0
    ? named
    : command.findIndex((word, index) => /^\d+$/.test(word) && !command[index - 1]?.startsWith('-'));
}

function flagOf(lengths: readonly number[]): Doubt['flags'] {
  return { lengths: ascending(lengths).join() };
}
