import type { MetricName } from '../config/metrics.ts';

/** Printed in place of a value that is not known. */
const UNKNOWN = '–';

/** Formats an integer with thousands separators, such as "1,234". */
export function formatCount(count: number | null): string {
  return count === null ? UNKNOWN : Math.round(count).toLocaleString('en-US');
}

/** Formats a count with a noun that has a regular plural, such as "1 member" or "1,234 members". */
export function formatQuantity(count: number, noun: string): string {
  return `${formatCount(count)} ${noun}${count === 1 ? '' : 's'}`;
}

/** Formats a size with three significant digits in decimal units, such as "1.23 MB". */
export function formatBytes(bytes: number | null): string {
  if (bytes === null) return UNKNOWN;
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  const rounded = Number(bytes.toPrecision(3));
  const power = Math.min(units.length - 1, Math.max(0, Math.floor(Math.log10(Math.max(1, rounded)) / 3)));
  return `${Number((rounded / 1000 ** power).toPrecision(3))} ${units[power]}`;
}

/** Formats a fraction in [0, 1] as a percentage, such as "97.80 %". */
export function formatPercent(share: number | null): string {
  return share === null ? UNKNOWN : `${(share * 100).toFixed(2)} %`;
}

/** Scores of this magnitude or more are printed in exponential notation. */
const EXPONENTIAL_FROM = 1e9;
/** Creating a format takes far longer than using it. */
let threeDigits: Intl.NumberFormat | undefined;

/** Formats an accuracy as a percentage ("97.80 %"), and a loss or error with three significant digits ("1.88"). */
export function formatScore(score: number | null, metric: MetricName): string {
  if (metric === 'accuracy' || score === null) return formatPercent(score);
  if (Math.abs(score) >= EXPONENTIAL_FROM) return score.toExponential(2);
  threeDigits ??= new Intl.NumberFormat('en-US', { minimumSignificantDigits: 3, maximumSignificantDigits: 3 });
  return threeDigits.format(score);
}

/** Formats a duration, such as "0.42 s", "12.3 s", "3 min 5 s" or "2 h 10 min". */
export function formatSeconds(seconds: number | null): string {
  if (seconds === null) return UNKNOWN;
  if (seconds < 9.995) return `${seconds.toFixed(2)} s`;
  if (seconds < 59.95) return `${seconds.toFixed(1)} s`;
  const whole = Math.round(seconds);
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${whole % 60} s`;
  const minutes = Math.round(seconds / 60);
  return `${formatCount(Math.floor(minutes / 60))} h ${minutes % 60} min`;
}

/** Maximum number of items that `formatList` prints. */
const MAX_LISTED = 8;

/** Returns a peer's display name: its number from 0, which is also that of its shard and model file unless it says otherwise. */
export function formatPeer(index: number, shard: number | null): string {
  return shard === null || shard === index ? `peer ${index}` : `peer ${index} (shard ${shard})`;
}

/** Joins items with commas. A long list is truncated and ends with the number of omitted items. */
export function formatList(texts: readonly string[]): string {
  const more = texts.length - MAX_LISTED;
  return [...texts.slice(0, MAX_LISTED), ...(more > 0 ? [`${formatCount(more)} more`] : [])].join(', ');
}
