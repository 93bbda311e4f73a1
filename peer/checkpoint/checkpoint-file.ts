import { join } from 'node:path';
import type { Disk } from '../../src/support/disk.ts';
import type { CheckpointStore } from './checkpoint-format.ts';
import { usable } from './state-failures.ts';

/** Writes a peer's latest checkpoint into its state folder, and reads it again. */
export function checkpointFile(disk: Disk, folder: string): CheckpointStore {
  const place = join(folder, 'checkpoint');
  return {
    place,
    load: (maxBytes) => usable(place, disk.read(place, maxBytes)),
    save: (checkpoint) => usable(place, disk.replace(place, checkpoint)),
  };
}
