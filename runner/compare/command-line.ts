import { join, split } from 'shlex';
import type { Doubt } from './comparison.ts';
import { hasPlaceholder, LENGTH_PLACEHOLDER, lengthIndexIn } from './lengths.ts';

/** Returns the command line of `murmur` with these arguments, in which some flags are added, replaced or removed. */
export function commandWith(args: readonly string[], given: Doubt['flags'], needsPlaceholder = false): string {
  // The results do not depend on this flag, so they do not name it.
  const flags: Doubt['flags'] = { jobs: false, ...given };
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const isReplaced = (word = '') => word.startsWith('--') && word !== '--set' && word.slice(2) in flags;
  const isValue = (before = '') => isReplaced(before) && flags[before.slice(2)] !== true && !before.startsWith('--no-');
  const kept = args
    .slice(0, end)
    .filter((word, index) => word !== '--fresh' && !isReplaced(word.split('=')[0]) && !isValue(args[index - 1]));
  const added = Object.entries(flags).flatMap(([name, value]) => {
    if (typeof value === 'string') return [`--${name}`, value];
    return value ? `--${name}` : [];
  });
  const script = args.slice(end);
  if (!needsPlaceholder) return join(['murmur', ...kept, ...added, ...script]);
  const options = kept
    .flatMap((word) => /^(--baseline)=(.*)$/s.exec(word)?.slice(1) ?? word)
    .map((word, index, words) => (words[index - 1] === '--baseline' ? baselineWithPlaceholder(word) : word));
  return join(['murmur', ...options, ...added, ...(script.length > 0 ? withPlaceholder(script) : [])]);
}

function baselineWithPlaceholder(command: string): string {
  return join([...withPlaceholder(split(command))]).replace(`'${LENGTH_PLACEHOLDER}'`, LENGTH_PLACEHOLDER);
}

function withPlaceholder(script: readonly string[]): readonly string[] {
  if (hasPlaceholder(script)) return script;
  const index = lengthIndexIn(script);
  return index < 0
    ? [...script, '--epochs', LENGTH_PLACEHOLDER]
    : script.with(index, script[index]!.replace(/\d+$/, LENGTH_PLACEHOLDER));
}
