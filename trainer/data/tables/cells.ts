import { secondsOf } from './durations.ts';

/** The decimal separator. */
export type DecimalMark = '.' | ',';

/** The format in which a column's cells are parsed as numbers. Dates become days since 1970, and durations seconds. */
export type CellFormat =
  | { readonly kind: 'number'; readonly decimal: DecimalMark }
  | { readonly kind: 'date'; readonly dayFirst: boolean }
  | { readonly kind: 'duration'; readonly isShort: boolean };

export const POINT: CellFormat = { kind: 'number', decimal: '.' };

export const cellFormats: readonly CellFormat[] = [
  POINT,
  { kind: 'number', decimal: ',' },
  { kind: 'date', dayFirst: true },
  { kind: 'date', dayFirst: false },
];

export const durationFormats = [
  { kind: 'duration', isShort: false },
  { kind: 'duration', isShort: true },
] as const satisfies CellFormat[];

/** The placeholders for missing values that pandas, R, SQL, Weka and spreadsheets write, in lowercase. */
export const MISSING_TEXTS: ReadonlySet<string> = new Set(
  ['', 'na', 'n/a', '#n/a', '<na>', '#na', 'nan', '-nan', 'null', '(null)', '\\n', '?', 'nat', '#n/a n/a'].concat([
    '#div/0!',
    '#value!',
    '#ref!',
    '#name?',
    '#num!',
    '#null!',
    '1.#ind',
    '-1.#ind',
    '1.#qnan',
    '-1.#qnan',
  ]),
);
/** Placeholders that count as missing only in numeric columns. In other columns they can be real categories. */
const missingNumbers = new Set(
  ['none', 'nil', '-', '--', '---', '–', '—', '.', '..', '...', '*', 'x', 'n.a.', 'k.a.', 'missing', 'unknown'].concat([
    'inf',
    '-inf',
    '+inf',
    'infinity',
    '-infinity',
    'not available',
    'undefined',
    'empty',
    'blank',
  ]),
);

/** No placeholder ends in a digit, so this check is a fast path for numbers. */
function endsInDigit(text: string): boolean {
  const code = text.charCodeAt(text.length - 1);
  return code >= 0x30 && code <= 0x39;
}

export function isMissing(text: string): boolean {
  if (endsInDigit(text)) return false;
  return text === '' || (text.length < 12 && MISSING_TEXTS.has(text.toLowerCase()));
}

/** Whether a cell in a numeric column is a missing value. */
export function isMissingNumber(text: string): boolean {
  if (endsInDigit(text)) return false;
  return isMissing(text) || (text.length < 16 && missingNumbers.has(text.toLowerCase()));
}

/** Parses a trimmed cell as a number, date or duration. Returns NaN if the cell does not match the format. */
export function parseCell(text: string, format: CellFormat): number {
  if (format.kind === 'duration') return secondsOf(text, format.isShort);
  return format.kind === 'date' ? dateOf(text, format.dayFirst) : numberOf(text, format.decimal);
}

const OTHER_BASE = /^0[xbo]/i;
const PLAIN_FRACTION = /^-?\d+\.\d+$/;
const THOUSANDS = /^-?[1-9]\d{0,2}\.\d{3}$/;
const AROUND = /^([-+−(]?)\s*[$€£¥]?\s*([-+−]?[\d.,][^%$€£¥)]*?)\s*[$€£¥]?(\)?)(\s*%)?$/;
/**
 * Matches numbers with an optional thousands separator (the other decimal mark, a space or an apostrophe), which must
 * be the same throughout the number. Indian two-digit grouping is also accepted.
 */
const GROUPED: Readonly<Record<DecimalMark, RegExp>> = {
  '.': /^(?:\d*|[1-9]\d{0,2}(?:,\d{2,3})*,\d{3}|[1-9]\d{0,2}(?:([ \u00a0\u202f\u2009'’])\d{3})(?:\1\d{3})*)(?:\.\d*)?(?:e[-+]?\d+)?$/i,
  ',': /^(?:\d*|[1-9]\d{0,2}(?:\.\d{2,3})*\.\d{3}|[1-9]\d{0,2}(?:([ \u00a0\u202f\u2009'’])\d{3})(?:\1\d{3})*)(?:,\d*)?(?:e[-+]?\d+)?$/i,
};

function numberOf(text: string, decimal: DecimalMark): number {
  const plain = Number(text);
  // This fast path handles nearly every cell.
  if (Number.isFinite(plain) && text !== '' && !OTHER_BASE.test(text) && (decimal === '.' || !text.includes('.'))) {
    return plain;
  }
  // Every number is also tried in the decimal comma format, in which a period can only be a thousands separator.
  if (decimal === ',' && PLAIN_FRACTION.test(text))
    return THOUSANDS.test(text) ? Number(text.replace('.', '')) : Number.NaN;
  const [, before, body, closed, percent] = AROUND.exec(text) ?? [];
  if (body === undefined || (before === '(') !== (closed === ')')) return Number.NaN;
  const sign = /^[-+−]/.test(body) ? body[0]! : '';
  if (sign !== '' && before !== '') return Number.NaN;
  const digits = body.slice(sign.length);
  if (!GROUPED[decimal].test(digits) || !/\d/.test(digits)) return Number.NaN;
  const value = Number(digits.replace(decimal === '.' ? /[^\d.e+-]/gi : /[^\d,e+-]/gi, '').replace(',', '.'));
  if (!Number.isFinite(value)) return Number.NaN;
  const negative = `${before}${sign}` !== '' && `${before}${sign}` !== '+';
  return (negative ? -value : value) / (percent === undefined ? 1 : 100);
}

const TIME = String.raw`(?:[T ,]+(\d{1,2}):(\d\d)(?::(\d\d(?:[.,]\d+)?))?\s*([AP]M)?\s*(Z|UTC|[-+]\d\d:?\d\d)?)?`;
const YEAR_FIRST = new RegExp(String.raw`^(\d{4})([-/.])(\d{1,2})\2(\d{1,2})${TIME}$`, 'i');
const YEAR_LAST = new RegExp(String.raw`^(\d{1,2})([-/.])(\d{1,2})\2(\d{4})${TIME}$`, 'i');
const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec'];
const MONTH_NAMED = new RegExp(
  String.raw`^(?:(\d{1,2})[ .-]*([a-z]{3})[a-z]*|([a-z]{3})[a-z]*\.? (\d{1,2}))[ .,-]+(\d{4})${TIME}$`,
  'i',
);
const DAY_MILLISECONDS = 86_400_000;

function dateOf(text: string, dayFirst: boolean): number {
  const leading = YEAR_FIRST.exec(text);
  if (leading !== null) return daysOf(leading[1]!, leading[3]!, leading[4]!, leading.slice(5));
  const named = MONTH_NAMED.exec(text);
  if (named !== null) {
    const month = MONTHS.indexOf((named[2] ?? named[3])!.toLowerCase()) + 1;
    return daysOf(named[5]!, String(month), (named[1] ?? named[4])!, named.slice(6));
  }
  const [, first, mark, second, year, ...time] = YEAR_LAST.exec(text) ?? [];
  if (year === undefined) return Number.NaN;
  // Dates that are separated by periods always have the day first.
  const [day, month] = dayFirst || mark === '.' ? [first!, second!] : [second!, first!];
  return daysOf(year, month, day, time);
}

function daysOf(year: string, month: string, day: string, time: readonly (string | undefined)[]): number {
  const [hour = '0', minute = '0', second = '0', half, zone] = time;
  const date = Date.UTC(Number(year), Number(month) - 1, Number(day));
  const real = new Date(date);
  if (real.getUTCMonth() !== Number(month) - 1 || real.getUTCDate() !== Number(day)) return Number.NaN;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half.toUpperCase() === 'PM' ? 12 : 0);
  const [, ahead, zoneHours, zoneMinutes] = /^([-+])(\d\d):?(\d\d)$/.exec(zone ?? '') ?? [];
  const offset = ahead === undefined ? 0 : Number(`${ahead}1`) * (Number(zoneHours) * 60 + Number(zoneMinutes));
  const minutes = hours * 60 + Number(minute) + Number(second.replace(',', '.')) / 60 - offset;
  return (date + minutes * 60_000) / DAY_MILLISECONDS;
}
