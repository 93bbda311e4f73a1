import {
  type DataPositions,
  type DataSetId,
  LANES_PER_SHARE,
  type LanePosition,
} from '../../protocols/status/data-ledger.ts';

/** The lanes on which a client should train, and where they stand. A lane that nobody has trained on has no position. */
export interface Deal {
  readonly shares: number;
  readonly lanes: readonly number[];
  readonly sets: readonly DataPositions[];
}

export interface ReportedSet extends DataPositions {
  readonly itemsPerStep: number;
}

/** What a client has trained on. */
export interface DataReport {
  /** The data set of its latest step comes last. */
  readonly sets: readonly ReportedSet[];
  /** The lanes from which it still draws, or has drawn items that await their step. */
  readonly busy: readonly number[];
  /** See `DataLedger`. A client omits them if its epochs and schedules do not depend on them. */
  readonly furtherSteps?: number | undefined;
}

export function shareOfLane(lane: number): number {
  return Math.floor(lane / LANES_PER_SHARE);
}

export function lanesOfShare(share: number): number[] {
  return Array.from({ length: LANES_PER_SHARE }, (_, offset) => share * LANES_PER_SHARE + offset);
}

/** Returns the position of a lane whose share has been trained on up to `index` of an epoch. */
export function positionAt(lane: number, epoch: number, index: number): LanePosition {
  return [lane, epoch, Math.max(0, Math.ceil((index - (lane % LANES_PER_SHARE)) / LANES_PER_SHARE))];
}

export function isAhead([, epoch, taken]: LanePosition, other: LanePosition | undefined): boolean {
  return other === undefined || epoch > other[1] || (epoch === other[1] && taken > other[2]);
}

export function hindmost(positions: readonly LanePosition[]): LanePosition {
  return positions.reduce((last, each) => (isAhead(last, each) ? each : last));
}

/** Returns how many items of a share precede a position, in all epochs. */
export function itemsBefore([, epoch, taken]: LanePosition, itemsPerEpoch: number): number {
  return epoch * itemsPerEpoch + taken * LANES_PER_SHARE;
}

export function isSameSet(a: DataSetId, b: DataSetId): boolean {
  return a.size === b.size && a.ordinal === b.ordinal;
}
