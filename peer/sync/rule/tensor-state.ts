import { allocateFloats, inlinePool, type JobPool } from '../../../src/kernels/job-pool.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import type { SyncedTensor } from '../../accumulator/synced-tensor.ts';
import { matrixViewOf } from './blocks.ts';
import { pooledLength } from './dominant-part.ts';

/** Each tensor's received updates are sampled in this many stretches, each of this many consecutive entries. */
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

/** The learning rule's statistics for a tensor as a whole. */
export interface Measures {
  /** A counter that seeds the random projection in `dominantPart`. */
  syncs: number;
  /** How far the latest change exceeds the recent ones, from 0 for ordinary steps to 1 for a probable edit. */
  spike: number;
  /** Whether most rows of the latest block are trained only now and then, as in an embedding table. */
  isTable: boolean;
  /**
   * How much the other peers update the rows that this peer trains, from 0 to 1. It is measured on the latest block
   * that has received updates.
   */
  overlap: number;
  /** The mean magnitude of an entry in this peer's latest update. */
  entryMass: number;
  /** How strongly the non-dominant change repeats or undoes the received updates, from 0 to 1. */
  correlation: number;
  /** The recent peak of a change's mean square. */
  peak: number;
  /** Whether the residual comes from independent steps on IID shards, in rows that all peers train. */
  isIndependent: boolean;
}

/** The learning rule's state for a tensor. A job writes its own rows of `records`, and gets a copy of `measures`. */
export interface TensorState {
  readonly records: Float32Array;
  readonly rows: number;
  /** See `PooledBlocks.factor`. It is empty unless the tensor is a single matrix. */
  readonly pooled: Float32Array;
  readonly measures: Measures;
}

export function createTensorState(tensor: Placed<SyncedTensor>, pool: JobPool = inlinePool): TensorState {
  const { columns, entries, isVector } = matrixViewOf(tensor);
  const rows = Math.ceil(tensor.size / columns);
  const pooled = allocateFloats(pool, isVector || entries < tensor.size ? 0 : pooledLength(columns));
  const records = allocateFloats(pool, ROW_RECORDS.length * rows + 2 * Math.min(SAMPLED_RUNS ** 2, tensor.size));
  const measures = {
    syncs: 0,
    spike: 0,
    isTable: false,
    overlap: 1,
    entryMass: 1,
    correlation: 0,
    peak: 0,
    isIndependent: false,
  };
  const state = { records, rows, pooled, measures };
  rowRecord(state, 'frequency').fill(Number.NaN);
  rowRecord(state, 'lookahead').fill(1);
  return state;
}

export function rowRecord({ records, rows }: TensorState, name: (typeof ROW_RECORDS)[number]): Float32Array {
  const first = rows * ROW_RECORDS.indexOf(name);
  return records.subarray(first, first + rows);
}

/** Returns two arrays with an element for each sampled entry. */
export function sampledRecords({ records, rows }: TensorState): [Float32Array, Float32Array] {
  const both = records.subarray(ROW_RECORDS.length * rows);
  return [both.subarray(0, both.length / 2), both.subarray(both.length / 2)];
}

/** Merges the measures of two jobs of one sync. Evidence of identical changes counts if either job has found it. */
export function mergeMeasures(earlier: Measures, later: Measures): Measures {
  const highest = (name: 'peak' | 'correlation') => Math.max(earlier[name], later[name]);
  return { ...later, peak: highest('peak'), correlation: highest('correlation') };
}
