import type { JobPool } from '../../../src/compute/job-pool.ts';
import { allocateFloats, inlinePool } from '../../../src/compute/job-pool.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import type { SyncedTensor } from '../synced-tensor.ts';
import { matrixViewOf } from './blocks.ts';

/** Received updates are sampled in this many runs of this many entries per tensor. */
export const SAMPLED_RUNS = 64;

const ROW_RECORDS = [
  'frequency',
  'published',
  'received',
  'receivedBefore',
  'lookahead',
  'offered',
  'skipped',
] as const;

/** What the rule has measured about a tensor as a whole. */
export interface Measures {
  /** Seeds the filter. */
  syncs: number;
  /** See `Agreement.surge`. */
  surge: number;
  /** Whether most rows of the latest block are trained only now and then, as in an embedding table. */
  isTable: boolean;
  /** How far the updates of the others fall on rows that this peer trains, from 0 to 1, in the latest block that had any. */
  overlap: number;
  /** The mean magnitude of an entry in this peer's latest update. */
  entryMass: number;
  /** See `Agreement.measure`. */
  correlation: number;
  consensus: number;
  /** The part of the latest lookahead that is due to the size of the swarm. See `Factors`. */
  extraLookahead: number;
  /** The recent peak of the mean square of a change, and the length that the last one would have in a warm-up. */
  peak: number;
  length: number;
}

/** All that the rule remembers about a tensor. Jobs write their own rows of the `records`, and get a copy of the `measures`. */
export interface TensorState {
  readonly records: Float32Array;
  readonly rows: number;
  readonly measures: Measures;
}

export function createTensorState(tensor: Placed<SyncedTensor>, pool: JobPool = inlinePool): TensorState {
  const rows = Math.ceil(tensor.size / matrixViewOf(tensor).columns);
  const records = allocateFloats(pool, ROW_RECORDS.length * rows + Math.min(SAMPLED_RUNS ** 2, tensor.size));
  const measures = {
    syncs: 0,
    surge: 0,
    isTable: false,
    overlap: 1,
    entryMass: 1,
    correlation: 0,
    consensus: 0,
    extraLookahead: 0,
    peak: 0,
    length: 1,
  };
  const state = { records, rows, measures };
  rowRecord(state, 'frequency').fill(Number.NaN);
  rowRecord(state, 'lookahead').fill(1);
  return state;
}

export function rowRecord({ records, rows }: TensorState, name: (typeof ROW_RECORDS)[number]): Float32Array {
  const first = rows * ROW_RECORDS.indexOf(name);
  return records.subarray(first, first + rows);
}

export function sampledRecord({ records, rows }: TensorState): Float32Array {
  return records.subarray(ROW_RECORDS.length * rows);
}

/** Combines what two jobs of one sync have measured. A sign of a common change counts wherever it was seen. */
export function mergeMeasures(earlier: Measures, later: Measures): Measures {
  const highest = (name: 'peak' | 'correlation' | 'consensus') => Math.max(earlier[name], later[name]);
  return { ...later, peak: highest('peak'), correlation: highest('correlation'), consensus: highest('consensus') };
}
