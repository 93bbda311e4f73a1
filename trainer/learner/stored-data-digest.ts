import { join } from 'node:path';
import { openCheckpoint } from '../../peer/checkpoint/checkpoint-format.ts';
import { isFailure } from '../../src/support/errors.ts';
import { contentOfFile } from '../../src/support/spool.ts';
import { nodeDisk } from '../../src/system/disk.ts';

/** Returns the digest of the data for which the checkpoint in a state folder was written, if it has one. */
export async function storedDataDigest(stateFolder: string): Promise<string | undefined> {
  try {
    const file = await nodeDisk.open(join(stateFolder, 'checkpoint'));
    return file === null ? undefined : openCheckpoint(contentOfFile(file), 0).head.dataDigest;
  } catch (error) {
    // The peer reports a damaged checkpoint when it loads it.
    if (isFailure(error)) return undefined;
    throw error;
  }
}
