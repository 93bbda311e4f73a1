import type { DataLoss } from '../data-loss.ts';

/** Why images are left out, and what to do about it. */
export type Cause = Pick<DataLoss, 'reason' | 'hint'>;

/** An image that belongs to a data set, but is not in its listing. */
export interface LostImage {
  readonly cause: Cause;
  /** Its path, or its table and row. */
  readonly file: string;
  /** Its class, if no image of that class is left in its split. */
  readonly lostClass?: string | undefined;
}

/** Groups lost images by their cause. */
export function imageLosses(lost: readonly LostImage[], total: number): DataLoss[] {
  return [...Map.groupBy(lost, ({ cause }) => cause)].map(([cause, images]) => ({
    ...cause,
    count: images.length,
    total,
    unit: 'image',
    files: images.map(({ file }) => file),
    classes: [...new Set(images.flatMap(({ lostClass }) => lostClass ?? []))],
  }));
}
