import type { MurmurError } from '../../src/support/errors.ts';

/** The system keeps only the lowest byte of a status. */
const STATUSES = 256;

/** Reports unsaved work where no call can throw. The process then exits with 1, unless it chooses another failure. */
export function failProcess({ code, message }: MurmurError): void {
  console.error(`murmuration: ${code}: ${message}`);
  replaceSuccess();
  // The script may still call `process.exit(0)`.
  process.once('exit', replaceSuccess);
}

function replaceSuccess(): void {
  if (Number(process.exitCode ?? 0) % STATUSES === 0) process.exitCode = 1;
}
