import * as z from 'zod';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { countField } from '../tuples.ts';

/** A shard's share of the data is interleaved from this many lanes, so that up to six peers can divide it. */
export const LANES_PER_SHARE = 6;
/** A loop seldom trains on more data sets than this. */
export const MAX_DATA_SETS = 4;
/** A status message lists at most this many lanes per data set, and as many handovers. */
export const STATUS_MAX_LANES = 256;

/** All items of a lane in earlier epochs have been trained on, and the first `taken` of this epoch. */
export type LanePosition = readonly [lane: number, epoch: number, taken: number];

/** A lane has changed hands `count` times, and now belongs to the shard `holder`. */
export type Handover = readonly [lane: number, count: number, holder: number];

/** Identifies a data set among those that the peers split. */
export interface DataSetId {
  /** The number of items, or 0 for a stream. */
  readonly size: number;
  /** How many data sets of that size were split before this one. */
  readonly ordinal: number;
}

export interface DataPositions extends DataSetId {
  readonly lanes: readonly LanePosition[];
}

/** What a peer says or stores about the progress through shared data. See `DataAccount`. */
export interface DataLedger {
  /** The number of shares, which is the number of planned peers. */
  readonly shares: number;
  /** The steps of the peer's loop on the shares of others, by which its epochs have grown. */
  readonly furtherSteps: number;
  readonly handovers: readonly Handover[];
  readonly sets: readonly DataPositions[];
}

/** Returns lists of numbers: the shares and the further steps with the handovers, and then one per data set. */
export function encodeLedger({ shares, furtherSteps, handovers, sets }: DataLedger): number[][] {
  return [
    [shares, furtherSteps, ...handovers.flat()],
    ...sets.map(({ size, ordinal, lanes }) => [size, ordinal, ...lanes.flat()]),
  ];
}

/** Decodes the result of `encodeLedger`. */
export function ledgerField(maxLanes: number): z.ZodType<DataLedger> {
  const listAfter = (head: number) =>
    z
      .array(countField)
      .min(head)
      .max(head + 3 * maxLanes)
      .refine(({ length }) => (length - head) % 3 === 0, 'has an incomplete entry');
  return z
    .tuple([listAfter(2)], listAfter(2))
    .transform(([[shares, furtherSteps, ...handovers], ...sets]) => ({
      shares: shares!,
      furtherSteps: furtherSteps!,
      handovers: triplesOf(handovers),
      sets: sets.map(([size, ordinal, ...lanes]) => ({ size: size!, ordinal: ordinal!, lanes: triplesOf(lanes) })),
    }))
    .refine(({ shares }) => shares >= 1 && shares <= MAX_PEERS, 'has an invalid number of shares')
    .refine(({ sets }) => sets.length <= MAX_DATA_SETS, 'has too many data sets');
}

function triplesOf(values: readonly number[]): (readonly [number, number, number])[] {
  return Array.from({ length: values.length / 3 }, (_, at) => [
    values[3 * at]!,
    values[3 * at + 1]!,
    values[3 * at + 2]!,
  ]);
}
