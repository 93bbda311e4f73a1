import type { DataSketch } from '../../../protocols/status/messages.ts';

/** Two machines may decode or resize an image slightly differently. A projection is in thousandths of the field's norm. */
const TOLERANCE = 10;

/**
 * Augmentation may change `inputs`, and with them `labels` such as boxes and masks. It leaves a `fixed` field alone, such
 * as a class or the order of a sampler.
 */
export const fieldKinds = ['inputs', 'labels', 'fixed'] as const;
type FieldKind = (typeof fieldKinds)[number];

/** The data that a loop has split among the peers, with a name and a kind for each field of the sketch. */
export interface SplitData extends DataSketch {
  readonly names: readonly string[];
  readonly kinds: readonly FieldKind[];
}

interface Difference {
  readonly text: string;
  /** False if augmentation that is seeded by the peer could explain it. */
  readonly isCertain: boolean;
}

/** Returns how another peer's data differs, or null if it seems to be the same. Random fields are not compared. */
export function differenceOf(own: SplitData, theirs: DataSketch): Difference | null {
  if (own.samples !== theirs.samples)
    return { text: `it has ${theirs.samples} samples, and this peer has ${own.samples}`, isCertain: true };
  const differs = (_: string, field: number) => {
    const [ours, other] = [own.fields[field], theirs.fields[field]];
    return ours && other && ours.some((value, index) => Math.abs(value - other[index]!) > TOLERANCE);
  };
  const [names, kinds] = [own.names.filter(differs), own.kinds.filter(differs)];
  if (names.length === 0) return null;
  const isCertain = kinds.includes('fixed') || !kinds.includes('inputs');
  return { text: `the difference is in ${names.join(' and in ')}`, isCertain };
}
