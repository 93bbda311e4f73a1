import { formatCount, formatList, formatPercent, formatQuantity } from '../../src/support/format.ts';
import { missingData } from './read-file.ts';

/** A few bad samples are usual and barely change a result. Beyond this share, the model would learn other data. */
export const MAX_LOST_SHARE = 0.01;
/** Long paths must not make a message too long for an event log. */
const MAX_MESSAGE = 4000;

/** A part of the user's data that a reader leaves out for one reason. */
export interface DataLoss {
  readonly count: number;
  /** How many the data has, including those that are left out. */
  readonly total: number;
  /** What is counted, as a singular noun with a regular plural, such as "image", "row", "byte" or "column". */
  readonly unit: string;
  /** A phrase that follows "3 of 900 rows", such as "without a value for the target y". It names no file. */
  readonly reason: string;
  /** The files that are left out, or that hold what is left out. A place may follow, as in "a.csv, line 3". */
  readonly files: readonly string[];
  /** The classes of which nothing is left. */
  readonly classes?: readonly string[];
  /** What the user can do to lose nothing. */
  readonly hint: string;
}

export interface DatasetLosses {
  /** What the reader left out. It is printed like the notes, and recorded in the run's summary. */
  readonly losses?: readonly DataLoss[];
  /** Returns the losses that have come to light since, because samples are only decoded when they are read. */
  readonly lateLosses?: () => readonly DataLoss[];
}

/**
 * Returns the losses that are not empty, for `Dataset.losses`, if training can go on without them. Their shares add up,
 * so pass all losses of one split together. What is no loss of samples, such as a column of IDs, needs no check.
 *
 * @param place the data's file or folder
 * @throws DATA_MISSING if a class or more than `MAX_LOST_SHARE` of the data is lost
 */
export function requireSmallLosses(place: string, losses: readonly DataLoss[]): DataLoss[] {
  const found = losses.filter(({ count }) => count > 0);
  const share = shareOf(found);
  const classes = [...new Set(found.flatMap(({ classes = [] }) => classes))];
  if (classes.length === 0 && share <= MAX_LOST_SHARE) return found;
  const lost =
    classes.length > 0
      ? `the ${classes.length === 1 ? 'class' : 'classes'} ${formatList(classes)}`
      : `${formatPercent(share)} of its data, and at most ${MAX_LOST_SHARE * 100} % may be skipped`;
  const hints = [...new Set(found.map(({ hint }) => hint))].join('; ');
  throw missingData('data', place, hints, `would lose ${lost}: ${found.map(describeLoss).join('; ')}`);
}

/** Describes a loss, as in "3 of 900 images without a label (a.png, b.png, c.png)". */
export function describeLoss({ count, total, unit, reason, files }: DataLoss): string {
  const where = files.length > 0 ? ` (${formatList(files)})` : '';
  return `${formatCount(count)} of ${formatQuantity(total, unit)} ${reason}${where}`;
}

/** Returns one message for each loss of a data set, including those that reading its samples has revealed so far. */
export function lossMessages({ losses = [], lateLosses }: DatasetLosses): string[] {
  return [...losses, ...(lateLosses?.() ?? [])].map((loss) => `skipped ${describeLoss(loss)}`.slice(0, MAX_MESSAGE));
}

/** Counts with one total are added as integers, so that rounding cannot push exactly 1 % over the limit. */
function shareOf(losses: readonly DataLoss[]): number {
  const counts = new Map<number, number>();
  for (const { count, total } of losses) counts.set(total, (counts.get(total) ?? 0) + count);
  return [...counts].reduce((sum, [total, count]) => sum + count / total, 0);
}
