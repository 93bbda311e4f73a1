import { join } from 'node:path';
import * as z from 'zod';
import { withStateErrors } from '../../../peer/checkpoint/checkpoint-store.ts';
import { MAX_RUN_NAME_LENGTH } from '../../../protocols/tensors/messages.ts';
import { stateError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';

const FILE = 'run.json';
/** Enough for the longest name, even if all of it is escaped. */
const MAX_BYTES = 4096;

const schema = z.object({
  version: z.literal(1),
  name: z.string().max(MAX_RUN_NAME_LENGTH).nullable(),
  finished: z.boolean(),
  /** See `RunEnd`. Earlier releases did not record it. */
  end: z.object({ step: z.int().min(0), limit: z.int().min(0).nullable() }).optional(),
});

/** Which run the checkpoint in a state folder belongs to, and whether that run has finished. */
export type RunRecord = Omit<z.infer<typeof schema>, 'version'>;

/** Returns null if the folder has no record. Throws STATE_UNUSABLE. */
export async function readRunRecord(disk: Disk, folder: string): Promise<RunRecord | null> {
  const path = join(folder, FILE);
  const bytes = await withStateErrors(path, disk.read(path, MAX_BYTES));
  if (bytes === null) return null;
  try {
    return schema.parse(JSON.parse(new TextDecoder().decode(bytes)));
  } catch {
    throw stateError(path, 'is corrupt or was written by a later release', 'delete this file to resume anyway');
  }
}

/** Throws STATE_UNUSABLE. */
export function writeRunRecord(disk: Disk, folder: string, record: RunRecord): Promise<void> {
  const path = join(folder, FILE);
  return withStateErrors(path, disk.replace(path, Buffer.from(`${JSON.stringify({ version: 1, ...record })}\n`)));
}

/** Returns a phrase for messages, such as `the run "gpt"`. */
export function describeRun(name: string | null): string {
  return name === null ? 'a run without a name' : `the run ${JSON.stringify(name)}`;
}
