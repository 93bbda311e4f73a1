import type { DataSketch } from '../../../protocols/status/messages.ts';

/** Two machines may decode or resize an image slightly differently. A projection is in thousandths of the field's norm. */
const TOLERANCE = 10;

/** The data that a loop has split among the peers, with a name for each field of the sketch. */
export interface SplitData extends DataSketch {
  readonly names: readonly string[];
}

/** Returns how another peer's data differs, or null if it seems to be the same. Random fields are not compared. */
export function differenceOf(own: SplitData, theirs: DataSketch): string | null {
  if (own.framework !== theirs.framework) return null;
  if (own.samples !== theirs.samples) return `it has ${theirs.samples} samples, and this peer has ${own.samples}`;
  const names = own.names.filter((_, field) => {
    const [ours, other] = [own.fields[field], theirs.fields[field]];
    return ours && other && ours.some((value, index) => Math.abs(value - other[index]!) > TOLERANCE);
  });
  return names.length === 0 ? null : `the difference is in ${names.join(' and in ')}`;
}
