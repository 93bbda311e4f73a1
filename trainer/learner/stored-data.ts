/** Reads what the checkpoint in a state folder says about its run's data. */

import { join } from 'node:path';
import type { CheckpointHead } from '../../peer/checkpoint/checkpoint.ts';
import { openCheckpoint } from '../../peer/checkpoint/checkpoint-format.ts';
import { isFailure } from '../../src/support/errors.ts';
import { contentOfFile } from '../../src/support/spool.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { type Manifest, withValidationSplit } from '../manifest.ts';
import { savedManifestOf } from '../upgrade-manifest.ts';

/** Returns the digest of the data for which the checkpoint was written, if it has one. */
export function storedDataDigest(stateFolder: string): Promise<string | undefined> {
  return fromHead(stateFolder, ({ dataDigest }) => dataDigest);
}

/**
 * Gives a manifest the validation split of the run that it resumes, or none if that run has trained on all samples. A
 * plan derives the split from `compression`, which may change on resume.
 */
export async function withStoredValidation(manifest: Manifest, stateFolders: readonly string[]): Promise<Manifest> {
  const hasSplit = ({ run }: CheckpointHead) =>
    run.kind === 'manifest' && run.json !== null && savedManifestOf(run.json).data.validation !== undefined;
  for (const folder of stateFolders) {
    const stored = await fromHead(folder, hasSplit);
    if (stored !== undefined) return withValidationSplit(manifest, stored);
  }
  return manifest;
}

async function fromHead<T>(stateFolder: string, read: (head: CheckpointHead) => T): Promise<T | undefined> {
  try {
    const file = await nodeDisk.open(join(stateFolder, 'checkpoint'));
    return file === null ? undefined : read(openCheckpoint(contentOfFile(file), 0).head);
  } catch (error) {
    // The peer reports a damaged checkpoint when it loads it.
    if (isFailure(error)) return undefined;
    throw error;
  }
}
