import type { Moments } from './spread.ts';

const MAX_QUOTED_CHARACTERS = 40;
const MAX_EXAMPLES = 5;

/** Quotes a name or a cell for a message, shortened and with control characters escaped. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > MAX_QUOTED_CHARACTERS ? `${text.slice(0, MAX_QUOTED_CHARACTERS)}...` : text);
}

/** Quotes the first few texts and counts the rest. */
export function examples(texts: readonly string[]): string {
  const shown = texts.slice(0, MAX_EXAMPLES).map(quoted).join(', ');
  return texts.length > MAX_EXAMPLES ? `${shown} and ${texts.length - MAX_EXAMPLES} more` : shown;
}

/** Formats a column's mean and standard deviation in the column's own unit. */
export function statistics({ mean, deviation, unit }: Moments & { unit?: string | undefined }): string {
  const rounded = (value: number) => Number(value.toPrecision(4));
  if (unit === 'percent') return `mean ${rounded(100 * mean)}%, standard deviation ${rounded(100 * deviation)}%`;
  // `toJSON` returns null for an out-of-range date, which the statistics in a model file could contain.
  const date: string | null = unit === 'date' ? new Date(mean * 86_400_000).toJSON() : null;
  if (date !== null) return `mean ${date.slice(0, 10)}, standard deviation ${rounded(deviation)} days`;
  return `mean ${rounded(mean)}, standard deviation ${rounded(deviation)}`;
}

/** Keeps the first `limit` messages and replaces the rest with one that counts them. */
export function truncated(messages: readonly string[], limit: number, what: string): string[] {
  if (messages.length <= limit) return [...messages];
  return [...messages.slice(0, limit), `${messages.length - limit} more ${what}`];
}
