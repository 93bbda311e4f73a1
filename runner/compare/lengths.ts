/** Places `{length}` in a script's command. */
import type { Comparison } from './comparison.ts';

export const LENGTH_PLACEHOLDER = '{length}';

export function hasPlaceholder(command: readonly string[]): boolean {
  return command.some((word) => word.includes(LENGTH_PLACEHOLDER));
}

/** Whether only complete runs count, instead of the first score that meets the target. */
export function countsCompleteRuns({ plan: { lengths } }: Pick<Comparison, 'plan'>): boolean {
  return lengths === 'searched' || lengths.length > 0;
}

/** Returns what the user has to do because the suggested command cannot place `{length}` itself, if anything. */
export function placeholderAdvice(command: readonly string[], args: readonly string[]): string | undefined {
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
