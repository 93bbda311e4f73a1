import type { MetricName } from '../tasks/metrics.ts';

/** Numbers as people read them: live view, final lines and report agree. What is not known is a dash. */
const UNKNOWN = '–';

/** 1,234 */
export function formatCount(count: number | null): string {
  return count === null ? UNKNOWN : Math.round(count).toLocaleString('en-US');
}

/** Three significant digits in decimal units: 1.23 MB. */
export function formatBytes(bytes: number | null): string {
  if (bytes === null) return UNKNOWN;
  const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
  const rounded = Number(bytes.toPrecision(3));
  const power = Math.min(units.length - 1, Math.max(0, Math.floor(Math.log10(Math.max(1, rounded)) / 3)));
  return `${Number((rounded / 1000 ** power).toPrecision(3))} ${units[power]}`;
}

/** A share in [0, 1] as 97.80 %. */
export function formatShare(share: number | null): string {
  return share === null ? UNKNOWN : `${(share * 100).toFixed(2)} %`;
}

/** Beyond it a number of three digits and zeros is not read. */
const MOST_WRITTEN_OUT = 1e9;

/** As the metric is usually written: 97.80 %, and a loss or error with three digits, 1.88. */
export function formatScore(score: number | null, metric: MetricName): string {
  if (metric === 'accuracy' || score === null) return formatShare(score);
  if (Math.abs(score) >= MOST_WRITTEN_OUT) return score.toExponential(2);
  return score.toLocaleString('en-US', { minimumSignificantDigits: 3, maximumSignificantDigits: 3 });
}

/** 0.42 s, 12.3 s, 3 min 5 s, 2 h 10 min. */
export function formatSeconds(seconds: number | null): string {
  if (seconds === null) return UNKNOWN;
  if (seconds < 9.995) return `${seconds.toFixed(2)} s`;
  if (seconds < 59.95) return `${seconds.toFixed(1)} s`;
  const whole = Math.round(seconds);
  if (whole < 3600) return `${Math.floor(whole / 60)} min ${whole % 60} s`;
  const minutes = Math.round(seconds / 60);
  return `${formatCount(Math.floor(minutes / 60))} h ${minutes % 60} min`;
}

/** Things that a line names; more are counted. */
const MAX_LISTED = 8;

/** A peer as people find it: by its row, and by what it was started with where that is known. */
export function peerText(index: number, shard: number | null): string {
  return shard === null ? `peer ${index + 1}` : `peer ${index + 1} (shard ${shard})`;
}

/** One line of all, or of the first ones and how many there are beside. */
export function listed(texts: readonly string[]): string {
  const more = texts.length - MAX_LISTED;
  return [...texts.slice(0, MAX_LISTED), ...(more > 0 ? [`${formatCount(more)} more`] : [])].join(', ');
}
