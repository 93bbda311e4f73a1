import type { Disk } from '../../support/disk.ts';
import { findTables } from '../discovery/find-files.ts';
import { type Splits, splitsOf } from '../tables/table-files.ts';
import { RECORDS_NAME } from './open-records.ts';

export interface RecordSplits extends Splits {
  readonly notes: readonly string[];
}

/**
 * Finds the Parquet or JSON files of the data set at `place`, a file or a folder. Returns null if there are none.
 *
 * @param field the flag or scenario field that `place` came from, for error messages
 * @throws CONFIG_INVALID if there are several data sets
 */
export async function findRecordSplits(disk: Disk, place: string, field: string): Promise<RecordSplits | null> {
  const set = await findTables(disk, place, field, RECORDS_NAME);
  return set === null ? null : { ...splitsOf(set), notes: set.notes ?? [] };
}
