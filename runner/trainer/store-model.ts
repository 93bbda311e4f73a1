import { resolve } from 'node:path';
import type { SavedModel } from '../../peer/learner/hosted-learner.ts';
import { isFailure } from '../../src/support/errors.ts';
import { nodeDisk } from '../../src/system/disk.ts';

/** Writes `<shard>.mur`, unless the folder is null. A write error is returned, so that the run's results are not lost. */
export async function storeModel(folder: string | null, shard: number, bytes: Uint8Array): Promise<SavedModel> {
  const replicaBytes = bytes.length;
  const file = folder && resolve(folder, `${shard}.mur`);
  try {
    if (file !== null) await nodeDisk.replace(file, bytes);
    return { file, replicaBytes };
  } catch (error) {
    if (!isFailure(error)) throw error;
    return { file: null, replicaBytes, problem: `cannot write ${file}` };
  }
}
