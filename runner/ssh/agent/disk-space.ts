import { rmSync, writeFileSync } from 'node:fs';
import { FILES } from '../../launch/host/protocol.ts';

/** Enough for the last entries of a journal. */
const SPARE_BYTES = 2 ** 20;

/** Sets some space aside in the current folder. Returns false if the disk is full. */
export function reserveSpace(): boolean {
  try {
    writeFileSync(FILES.spare, new Uint8Array(SPARE_BYTES));
    return true;
  } catch {
    releaseSpace();
    return false;
  }
}

export function releaseSpace(): void {
  rmSync(FILES.spare, { force: true });
}
